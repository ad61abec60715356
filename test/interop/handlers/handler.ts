/** A device's program on nats.js or MQTT.js. It takes time for each request, and prints when it begins and when it is done. */
import { writeSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

const [library, port, name] = process.argv.slice(2);

async function work(id: string): Promise<string> {
  writeSync(1, `begin ${id}\n`);
  await sleep(150);
  writeSync(1, `done ${id}\n`);
  return id;
}

if (library === "nats") {
  const { connect } = await import("@nats-io/transport-node");
  const nc = await connect({
    servers: `127.0.0.1:${port}`,
    maxReconnectAttempts: -1,
    reconnectTimeWait: 100,
    waitOnFirstConnect: true,
  });
  for await (const m of nc.subscribe(`commands.${name}.>`)) m.respond(await work(m.string()));
} else {
  const { default: mqtt } = await import("mqtt");
  const client = mqtt.connect(`mqtt://127.0.0.1:${port}`, {
    protocolVersion: 5,
    reconnectPeriod: 100,
    resubscribe: false,
  });
  client.on("error", () => {});
  client.on("connect", () => client.subscribe(`commands/${name}/#`, { qos: 1 }));
  client.on("message", (_, id, { properties }) => {
    void work(id.toString()).then((answer) =>
      client.publish(properties?.responseTopic ?? "", answer),
    );
  });
}
