/**
 * A hub and a leaf node in this process. A service at the hub answers a request through the leaf.
 * Then the link is cut, messages are published, and they arrive after it returns. Last, a device
 * answers a request that was sent while it was off. The servers stay up until Ctrl-C. `npm run demo`
 * `npm run demo -- --help` lists the flags that choose other ports.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { connect } from "@nats-io/transport-node";
import { StartError, startServer } from "frond";
import { FleetManager } from "frond/fleet";

const USAGE = `Usage: npm run demo -- [--FLAG PORT]...

  --hub-port       The hub's port for clients (4222, or a free port if that is taken)
  --link-port      The hub's port for leaf nodes (7422, or a free port if that is taken)
  --leaf-port      The leaf's port for clients (4111, or a free port if that is taken)
  --http-port      The leaf's port for the dashboard (a free port)`;

/**
 * @param {string} text
 * @returns {never}
 */
function fail(text) {
  console.error(text);
  process.exit(1);
}

/** The ports that the command line names, by flag. */
function chosenPorts() {
  const port = /** @type {const} */ ({ type: "string" });
  const options = { "hub-port": port, "link-port": port, "leaf-port": port, "http-port": port };
  try {
    const { help, ...given } = parseArgs({
      options: { ...options, help: { type: "boolean" } },
    }).values;
    if (help) {
      console.log(USAGE);
      process.exit(0);
    }
    return new Map(
      Object.entries(given).map(([flag, text]) => {
        if (/^[1-9]\d*$/.test(text) && Number(text) < 65_536) return [flag, Number(text)];
        throw new Error(`--${flag} must be a port from 1 to 65535, not "${text}"`);
      }),
    );
  } catch (error) {
    return fail(`${/** @type {Error} */ (error).message}\n\n${USAGE}`);
  }
}

const ports = chosenPorts();
const token = "s3cr3t";
const storeDir = mkdtempSync(join(tmpdir(), "frond-demo-"));
process.once("exit", () => rmSync(storeDir, { recursive: true, force: true }));

/**
 * Starts a server on its usual ports, or on free ones if one is taken. A chosen port is never replaced.
 * @param {(port: (flag: string, usual: number) => number) => import("frond").StartOptions} optionsWith
 * @returns {Promise<import("frond").Server>}
 */
async function start(optionsWith, isUsual = true) {
  const options = optionsWith((flag, usual) => ports.get(flag) ?? (isUsual ? usual : -1));
  try {
    return await startServer({ host: "127.0.0.1", ...options });
  } catch (error) {
    if (!(error instanceof StartError)) throw error;
    return isUsual && error.code === "PORT_IN_USE"
      ? start(optionsWith, false)
      : fail(error.message);
  }
}

const hub = await start((port) => ({
  port: port("hub-port", 4222),
  serverName: "demo-hub",
  leafnodes: { port: port("link-port", 7422) },
  authorization: { token },
  jetstream: { storeDir },
}));
const service = await connect({ servers: hub.clientUrl, token });
service.subscribe("q", { callback: (_error, message) => void message.respond("42") });
await service.flush();

const url = hub.leafUrl.replace("nats://", `nats://${token}@`);
const leaf = await start((port) => ({
  port: port("leaf-port", 4111),
  serverName: "demo-leaf",
  httpPort: port("http-port", -1),
  ui: { token, keepHistory: true },
  leafnodes: {
    remotes: [
      {
        required: true,
        url,
        spool: { subjects: ["telemetry.>"], store: "memory", timestamp: "header" },
      },
    ],
  },
}));
await leaf.ready({ links: true });

const client = await connect({ servers: leaf.clientUrl });
const answer = await client.request("q", "", { timeout: 30_000 });
console.log(`
  client --- request q ---> leaf --- one outgoing link ---> hub --- q ---> service
         <----- ${answer.string()} ------

The answer that came through the leaf: ${answer.string()}
`);

const readings = service.subscribe("telemetry.>", { max: 3 });
await service.flush();
const id = leaf.remotes.list()[0]?.id ?? 0;
leaf.remotes.disable(id);
for (const degrees of ["20.5", "21.0", "21.5"]) {
  client.publish("telemetry.temperature", degrees);
  await sleep(500);
}
await client.flush();
const waiting = leaf.spools[0]?.msgs;
console.log(`The link was cut, and 3 readings were published. The leaf's spool kept ${waiting}.`);
leaf.remotes.enable(id);
const timeOfDay = (/** @type {string} */ date = "") => date.slice(11, 23);
console.log("The link returned, and the hub received:");
for await (const message of readings) {
  const published = timeOfDay(message.headers?.get("Frond-Time"));
  const arrived = timeOfDay(new Date().toISOString());
  console.log(`  ${message.string()}  published ${published}, arrived ${arrived} UTC`);
}
console.log();

const fleet = new FleetManager(service);
await fleet.init();
await fleet.add("pump-1");
const request = await fleet.request("pump-1", "valve", "close");
const [before] = await fleet.results(request.id);
console.log(`pump-1 is asleep, and was asked to close its valve. The request is ${before?.state}.`);
const pump = await startServer({
  serverName: "pump-1",
  leafnodes: {
    remotes: [
      {
        url,
        requestIsolation: true,
        fleet: { name: "pump-1", store: "memory", requestsOnly: true },
      },
    ],
  },
});
pump.subscribe("commands.pump-1.valve", (message) => void message.respond("closed"));
const [after] = await fleet.results(request.id, { wait: true });
console.log(`pump-1 woke up and answered "${after?.answer}". The request is ${after?.state}.`);

const hubUrl = hub.clientUrl.replace("nats://", `nats://${token}@`);

console.log(`
The servers are up; any NATS client works with them:

  hub   ${hubUrl}
  leaf  ${leaf.clientUrl}   (no password: it is your own machine)

The leaf's dashboard (its buttons ask for the token ${token}):

  ${leaf.monitoringUrl}/ui/

Try, in other terminals in this folder:

  node dist/bin/frond.js --server ${leaf.clientUrl} request q ""
  node dist/bin/frond.js --server ${hubUrl} subscribe "orders.>"
  node dist/bin/frond.js --server ${leaf.clientUrl} publish orders.new "made at the leaf"
  node dist/bin/frond.js --server ${hubUrl} fleet request pump-1 valve close

Ctrl-C ends it. For other ports, see: npm run demo -- --help`);

for (const signal of ["SIGINT", "SIGTERM"]) {
  process.once(signal, async () => {
    await Promise.all([client.close(), service.close()]);
    await Promise.all([pump.stop(), leaf.stop(), hub.stop()]);
  });
}
