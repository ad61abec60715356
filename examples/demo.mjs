/**
 * A hub and a leaf node in this process. A service at the hub answers a request through the leaf.
 * Then the link is cut, messages are published, and they arrive after it returns. Both servers stay
 * up until Ctrl-C. `npm run demo`
 */
import { connect } from "@nats-io/transport-node";
import { StartError, startServer } from "frond";

const token = "s3cr3t";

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
  { port: 4222, serverName: "demo-hub", leafnodes: { port: 7422 }, authorization: { token } },
  { leafnodes: { port: -1 } },
);
const service = await connect({ servers: hub.clientUrl, token });
service.subscribe("q", { callback: (_error, message) => void message.respond("42") });
await service.flush();

const leaf = await start({
  port: 4111,
  serverName: "demo-leaf",
  httpPort: -1,
  ui: { token, keepHistory: true },
  leafnodes: {
    remotes: [
      {
        required: true,
        url: hub.leafUrl.replace("nats://", `nats://${token}@`),
        spool: { subjects: ["telemetry.>"], store: "memory" },
      },
    ],
  },
});
await leaf.ready({ links: true });

const client = await connect({ servers: leaf.clientUrl });
const answer = await client.request("q");

const readings = service.subscribe("telemetry.>", { max: 3 });
await service.flush();
const id = leaf.remotes.list()[0]?.id ?? 0;
leaf.remotes.disable(id);
for (const degrees of ["20.5", "21.0", "21.5"]) client.publish("telemetry.temperature", degrees);
await client.flush();
const waiting = leaf.spools[0]?.msgs;
leaf.remotes.enable(id);
const arrived = [];
for await (const message of readings) arrived.push(message.string());

const hubUrl = hub.clientUrl.replace("nats://", `nats://${token}@`);

console.log(`
  client --- request q ---> leaf --- one outgoing link ---> hub --- q ---> service
         <----- ${answer.string()} ------

The answer that came through the leaf: ${answer.string()}

The link was cut, and 3 readings were published. The leaf's spool kept ${waiting}.
The link returned, and the hub received: ${arrived.join(", ")}

Both servers are up; any NATS client works with them:

  hub   ${hubUrl}
  leaf  ${leaf.clientUrl}   (no password: it is your own machine)

The leaf's dashboard (its buttons ask for the token ${token}):

  ${leaf.monitoringUrl}/ui/

Try, in other terminals in this folder:

  node dist/bin/frond.js --server ${leaf.clientUrl} request q ""
  node dist/bin/frond.js --server ${hubUrl} subscribe "orders.>"
  node dist/bin/frond.js --server ${leaf.clientUrl} publish orders.new "made at the leaf"

Ctrl-C ends it.`);

for (const signal of ["SIGINT", "SIGTERM"]) {
  process.once(signal, async () => {
    await Promise.all([client.close(), service.close()]);
    await Promise.all([leaf.stop(), hub.stop()]);
  });
}
