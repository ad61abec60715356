/** MQTT sessions after a power cut in which one of their streams has lost its end. */
import assert from "node:assert/strict";
import { cpSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import type { Server } from "../../../../src/server/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { reservePorts } from "../../../support/ports.ts";
import { until } from "../peers.ts";
import { Client, start } from "./client.ts";

const VALVE = { id: "valve", resume: true };
const FILES = {
  messages: /MQTT_msgs-\w+.(mark|[\w-]+\.log)$/,
  sessions: /MQTT_sess-\w+.(mark|[\w-]+\.log)$/,
  consumers: /MQTT_msgs-\w+.consumers.*(mark|\.log)$/,
};

/** Returns a function that takes the matching files back to their present content. */
function unsynced(storeDir: string, files: RegExp): () => void {
  const copy = directory();
  const within = (root: string): string[] =>
    readdirSync(root, { recursive: true, encoding: "utf8" }).filter((name) => files.test(name));
  for (const name of within(storeDir)) cpSync(join(storeDir, name), join(copy, name));
  return () => {
    for (const name of within(storeDir)) rmSync(join(storeDir, name));
    cpSync(copy, storeDir, { recursive: true });
  };
}

/** Publishes messages, and checks that the valve gets each of them. */
async function exchange(server: Server, valve: Client, name: string, count: number): Promise<void> {
  const controller = await Client.connect(server);
  const sent = Array.from({ length: count }, (_, i) => `${name} ${i}`);
  for (const payload of sent) await controller.publish("valve", payload, 1);
  const received: string[] = [];
  while (received.at(-1) !== sent.at(-1)) received.push((await valve.acknowledged()).payload);
  await valve.drain();
  assert.deepEqual(
    received.filter((payload) => payload.startsWith(name)),
    sent,
  );
}

for (const [lost, files] of Object.entries(FILES))
  test(`a session gets all new messages after the ${lost} have lost their last writes`, async (t) => {
    const options = { mqtt: { port: -1 }, jetstream: { storeDir: directory() } };
    const before = await start(t, options);
    const valve = await Client.connect(before, VALVE);
    await valve.subscribe("valve", 1);
    const lose = unsynced(options.jetstream.storeDir, files);
    await exchange(before, valve, "old", 5);
    await before.stop();
    lose();
    const after = await start(t, options);
    await exchange(after, await Client.connect(after, VALVE), "new", 8);
  });

/** A leaf whose store is at a hub. `cut` restarts the hub without the later writes to `files`. */
async function site(t: TestContext, filter: string, files: RegExp) {
  const [port = 0] = await reservePorts(1);
  const options = { jetstream: { storeDir: directory(), domain: "hub" }, leafnodes: { port } };
  const hub = await start(t, options);
  const leafnodes = { reconnect: 20, remotes: [{ url: hub.leafUrl }] };
  const leaf = await start(t, { mqtt: { port: -1, jsDomain: "hub" }, leafnodes });
  const valve = await Client.connect(leaf, VALVE);
  await valve.subscribe(filter, 1);
  const lose = unsynced(options.jetstream.storeDir, files);
  const cut = async (): Promise<void> => {
    await hub.stop();
    lose();
    const { inner } = await start(t, options);
    await until("the link", () =>
      [...inner.engine.links.values()].some((link) => link.leaf !== null),
    );
  };
  return { leaf, valve, cut };
}

test("a connected session gets all new messages after the store at its hub has lost its end", async (t) => {
  const { leaf, valve, cut } = await site(t, "valve", FILES.messages);
  await exchange(leaf, valve, "old", 5);
  await cut();
  await exchange(leaf, valve, "new", 8);
});

for (const client of ["stays connected", "reconnects"])
  test(`a filter that began at a lost sequence gets all new messages if its client ${client}`, async (t) => {
    // Without the session's record, the hub reuses the sequences, as nats-server always does.
    const { leaf, valve, cut } = await site(t, "idle", /MQTT_(msgs|sess)-\w+.(mark|[\w-]+\.log)$/);
    const other = await Client.connect(leaf, { id: "other", resume: true });
    await other.subscribe("valve", 1);
    await exchange(leaf, other, "old", 5);
    await valve.subscribe("valve", 1);
    await cut();
    // The old connection writes the lost record again when it ends, so the store must be reachable.
    await Client.connect(leaf, { id: "probe", resume: true });
    await exchange(
      leaf,
      client === "reconnects" ? await Client.connect(leaf, VALVE) : valve,
      "new",
      8,
    );
  });
