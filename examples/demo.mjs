/**
 * A hub and a leaf node in this process. A service at the hub answers a request through the leaf.
 * Then the link is cut, messages are published, and they arrive after it returns. Last, a device
 * answers a request that was sent while it was off. The servers stay up until Ctrl-C. `npm run demo`
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@nats-io/transport-node";
import { StartError, startServer } from "frond";
import { FleetManager } from "frond/fleet";

const token = "s3cr3t";
const storeDir = mkdtempSync(join(tmpdir(), "frond-demo-"));
process.once("exit", () => rmSync(storeDir, { recursive: true, force: true }));

/**
 * On its usual port, or on any free one where that is taken.
 * @param {import("frond").StartOptions} options
 */
async function start(options, anyLeafPort = {}) {
  try {
    return await startServer({ host: "127.0.0.1", ...options });
  } catch (error) {
    if (!(error instanceof StartError && error.code === "PORT_IN_USE")) throw error;
    return startServer({ host: "127.0.0.1", ...options, port: -1, ...anyLeafPort });
  }
}

const hub = await start(
  {
    port: 4222,
    serverName: "demo-hub",
    leafnodes: { port: 7422 },
    authorization: { token },
    jetstream: { storeDir },
  },
  { leafnodes: { port: -1 } },
);
const service = await connect({ servers: hub.clientUrl, token });
service.subscribe("q", { callback: (_error, message) => void message.respond("42") });
await service.flush();

const url = hub.leafUrl.replace("nats://", `nats://${token}@`);
const leaf = await start({
  port: 4111,
  serverName: "demo-leaf",
  httpPort: -1,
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
});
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

Ctrl-C ends it.`);

for (const signal of ["SIGINT", "SIGTERM"]) {
  process.once(signal, async () => {
    await Promise.all([client.close(), service.close()]);
    await Promise.all([pump.stop(), leaf.stop(), hub.stop()]);
  });
}
