/**
 * Each nats-server writes a store. Frond takes over one copy and nats-server 2.15 another, and clients
 * must see the same on both.
 */
import { deepEqual, equal, ok } from "node:assert/strict";
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { jetstreamManager } from "@nats-io/jetstream";
import { directory } from "../../../src/testing/servers/directory.ts";
import { mqttPort } from "../mqtt/brokers.ts";
import { natsClient } from "../mqtt/clients.ts";
import { frondServer, natsCli, natsServer, natsServer210, oldNatsServer } from "../servers.ts";
import { type Program, ServerUnderTest, skipWithout, until } from "../servers.ts";
import { readMqtt, writeMqtt } from "./mqtt.ts";
import { type Creation, readStreams, writeStreams } from "./streams.ts";

const CONFIG = `listen: "127.0.0.1:-1", server_name: site
jetstream { store_dir: "store", domain: site }
mqtt { listen: "127.0.0.1:-1", ack_wait: 3s, js_api_timeout: 60s }`;

interface Written {
  readonly minor: number;
  readonly creations: Creation[];
}

async function run(t: TestContext, program: Program, dir: string) {
  const isOld = program === oldNatsServer || program === natsServer210;
  const config = isOld ? CONFIG.replace(/, js_api_timeout: \w+/, "") : CONFIG;
  writeFileSync(join(dir, "server.conf"), config);
  const server = new ServerUnderTest(t, [...program.command, "-c", "server.conf"], dir);
  await server.said(/Server is ready/);
  const nc = await natsClient(t, await server.clientPort());
  const stop = async (): Promise<string> => {
    await nc.close();
    server.child.kill("SIGINT");
    await server.ended();
    return server.text;
  };
  return { nc, port: await mqttPort(server), stop };
}

function copyOf(dir: string): string {
  const copy = directory();
  cpSync(join(dir, "store"), join(copy, "store"), { recursive: true, preserveTimestamps: true });
  return copy;
}

async function observe(
  t: TestContext,
  program: Program,
  dir: string,
  { minor, creations }: Written,
) {
  const { nc, port, stop } = await run(t, program, dir);
  const manager = await jetstreamManager(nc, { timeout: 60_000 });
  // An empty stream also shows that no consumer of the old server keeps messages.
  const settled = async (): Promise<void> =>
    void (await until(
      () => `${program.name} to deliver all of $MQTT_msgs`,
      async () => (await manager.streams.info("$MQTT_msgs")).state.messages === 0,
    ));
  const parts = await Promise.all([
    readStreams({ nc, dir, minor }, creations),
    readMqtt(t, port, minor, settled),
  ]);
  return { seen: { ...parts[0], ...parts[1] }, log: await stop() };
}

for (const [minor, writer] of [
  [9, oldNatsServer],
  [10, natsServer210],
  [15, natsServer],
] as const) {
  const skip = skipWithout(writer, natsServer, natsCli);
  test(`clients see the store of ${writer.name} as after an upgrade`, { skip }, async (t) => {
    const dir = directory();
    const { nc, port, stop } = await run(t, writer, dir);
    const creations = await writeStreams({ nc, dir, minor });
    await writeMqtt(t, port, minor);
    await stop();
    const copy = copyOf(dir);
    const [upgraded, { seen, log }] = await Promise.all([
      observe(t, natsServer, dir, { minor, creations }),
      observe(t, frondServer, copy, { minor, creations }),
    ]);
    const expected = upgraded.seen;
    ok(expected["MQTT retained"].messages.includes("boiler/target new 1 true"));
    ok(expected["MQTT pump"].messages.includes("meter/a sent 2 1 false"));
    equal(expected["consumer WORK WORKER"].deliveries.length, 5);
    // 2.15 takes the consumers of an older server for different ones, and Frond does not.
    for (const part of Object.keys(expected))
      if (part.startsWith("repeated $JS.API.CONSUMER.")) expected[part] = undefined;
    for (const part of Object.keys({ ...expected, ...seen }))
      await t.test(part, () => deepEqual(seen[part], expected[part]));
    equal(/\[(WRN|ERR)\].*/.exec(log)?.[0], undefined);
  });
}
