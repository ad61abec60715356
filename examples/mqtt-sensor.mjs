/**
 * An MQTT sensor on a leaf node. While the link to the hub is down, the leaf's spool keeps the
 * readings, and the hub's NATS subscriber receives them when the link returns. The hub runs here
 * too, so that the example needs nothing else. `node examples/mqtt-sensor.mjs`
 */
import { connect } from "@nats-io/transport-node";
import { startServer } from "frond";
import { connectAsync } from "mqtt";

const hub = await startServer({ leafnodes: { host: "127.0.0.1", port: -1 } });
const leaf = await startServer({
  mqtt: { host: "127.0.0.1", port: -1 },
  // With `storeDir` instead, sessions and retained messages survive a restart.
  streamsInMemory: true,
  leafnodes: {
    // Without `store: "memory"`, the spool is on disk and also survives a restart.
    remotes: [{ url: hub.leafUrl, spool: { subjects: ["sensors.>"], store: "memory" } }],
  },
});
await leaf.ready({ links: true });

// The hub needs no MQTT: the topic sensors/cellar/temperature is the subject
// sensors.cellar.temperature, and user properties are headers.
const backend = await connect({ servers: hub.clientUrl });
const readings = backend.subscribe("sensors.>", { max: 3 });
await backend.flush();

// The link goes down. The sensor stays connected to the leaf, which acknowledges each reading.
const sensor = await connectAsync(leaf.mqttUrl, { protocolVersion: 5 });
const id = leaf.remotes.list()[0]?.id ?? 0;
leaf.remotes.disable(id);
for (const degrees of ["11.5", "11.8", "12.1"]) {
  await sensor.publishAsync("sensors/cellar/temperature", degrees, {
    qos: 1,
    properties: { userProperties: { unit: "°C" } },
  });
}
// A reading at QoS 1 is spooled twice: for NATS subscribers, and for the MQTT sessions of the hub.
console.log(`offline: ${leaf.spools[0]?.msgs} messages in the spool`);

// The link returns.
leaf.remotes.enable(id);
for await (const message of readings) {
  console.log(
    `hub receives ${message.subject}: ${message.string()} ${message.headers?.get("unit")}`,
  );
}

await sensor.endAsync();
await backend.close();
await leaf.stop();
await hub.stop();
