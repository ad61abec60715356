/** A `$share` group whose members are on two Frond leaf nodes, with the store at a nats-server hub. */
import { deepEqual } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../support/until.ts";
import { frondServer, natsServer, ServerUnderTest, skipWithout } from "../servers.ts";
import { mqttPort } from "./brokers.ts";
import { Device, numbers } from "./clients.ts";

const GROUP = "$share/workers/job";
const WINDOW = 8;
/** Longer than the consumer's default `ack_wait`. */
const HOLD_TIME = 35_000;

async function startLeaf(t: TestContext, hub: ServerUnderTest, name: string): Promise<number> {
  const config = `server_name: ${name}, listen: "127.0.0.1:-1"
    mqtt { listen: "127.0.0.1:-1", js_domain: hub, js_api_timeout: 60s, max_ack_pending: ${WINDOW} }
    leafnodes { remotes: [{ url: "nats://127.0.0.1:${await hub.leafPort()}" }] }`;
  return mqttPort(await ServerUnderTest.start(t, frondServer, config));
}

const sorted = (...lists: string[][]): string[] =>
  lists.flat().sort((a, b) => Number(a) - Number(b));

test(
  "a member keeps its open jobs until it leaves, and does not stop the group",
  { skip: skipWithout(natsServer), timeout: 240_000 },
  async (t) => {
    const hubConfig = `server_name: hub, listen: "127.0.0.1:-1"
      jetstream { store_dir: "store", domain: hub }, leafnodes { listen: "127.0.0.1:-1" }`;
    const hub = await ServerUnderTest.start(t, natsServer, hubConfig);
    const [a, b] = [await startLeaf(t, hub, "a"), await startLeaf(t, hub, "b")];
    const stuck = await Device.connect(t, a);
    // MQTT.js reads nothing more after a message that it may not acknowledge.
    let received = "";
    await stuck.subscribe(GROUP, 1);
    stuck.client.handleMessage = () => {};
    stuck.client.stream.unpipe();
    stuck.client.stream.on("data", (chunk: Buffer) => (received += chunk.toString("latin1")));
    stuck.client.stream.resume();
    const held = (): string[] => [...new Set(received.match(/(?<=job..<)\d+(?=>)/gs))];

    const jobs = numbers(40);
    const office = await Device.connect(t, b);
    for (const job of jobs) await office.publish("job", `<${job}>`, { qos: 1 });
    await until("a full window", () => held().length === WINDOW);
    const working = await Device.connect(t, b);
    await working.subscribe(GROUP, 1);
    const done = async (count: number): Promise<string[]> =>
      (await working.payloads(count)).map((text) => text.slice(1, -1));

    const [others] = await Promise.all([done(jobs.length - WINDOW), sleep(HOLD_TIME)]);
    deepEqual(sorted(held(), others), jobs);
    deepEqual(working.messages.items, []);
    await stuck.drop();
    deepEqual(sorted(await done(WINDOW)), held());
  },
);
