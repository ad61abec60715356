/** Sessions that nats-server has left in the store. `interop/takeover` runs the real servers. */
import assert from "node:assert/strict";
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { accountHash } from "../../../../src/core/index.ts";
import type { Completion } from "../../../../src/storage/index.ts";
import { NodeDisk } from "../../../../src/storage/node/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { PATIENT } from "../../../support/until.ts";
import { start } from "../peers.ts";
import { Client } from "./client.ts";

const PUMP = { id: "pump", resume: true };

/** A store with the streams of nats-server. `leaveSession` adds a session for `meter/+`. */
async function oldStore(t: TestContext, messageLimits = {}, options = {}) {
  const { server } = await start(t, { mqtt: { port: -1 }, ...options });
  const nc = await server.connect();
  t.after(() => nc.close());
  const ask = async (subject: string, body = {}) =>
    JSON.parse((await nc.request(subject, JSON.stringify(body), PATIENT)).string());
  const create = (name: string, config: object) =>
    ask(`$JS.API.STREAM.CREATE.$MQTT_${name}`, {
      name: `$MQTT_${name}`,
      subjects: [`$MQTT.${name}.>`],
      ...config,
    });
  await create("sess", { max_msgs_per_subject: 1 });
  await create("msgs", { retention: "interest", ...messageLimits });
  const config = {
    durable_name: "old",
    deliver_subject: "$MQTT.sub.old",
    deliver_policy: "new",
    ack_policy: "explicit",
    filter_subject: "$MQTT.msgs.meter.*",
  };
  const leaveSession = async (): Promise<void> => {
    await ask("$JS.API.CONSUMER.CREATE.$MQTT_msgs.old", { stream_name: "$MQTT_msgs", config });
    const record = { id: "pump", subs: { "meter.*": 1 }, cons: { "meter.*": config } };
    await ask(`$MQTT.sess.${accountHash("pump")}`, record);
    await (await Client.connect(server)).publish("meter/a", "missed", 1);
  };
  const hasOldConsumer = async (): Promise<boolean> =>
    (await ask("$JS.API.CONSUMER.INFO.$MQTT_msgs.old")).error === undefined;
  return { server, nc, leaveSession, hasOldConsumer };
}

test("a session continues, even if the stream has no room for another consumer", async (t) => {
  const { server, leaveSession, hasOldConsumer } = await oldStore(t, { max_consumers: 1 });
  await leaveSession();
  const pump = await Client.connect(server, PUMP);
  assert.deepEqual([pump.isPresent, await pump.payloads()], [true, ["missed"]]);
  assert.equal(await hasOldConsumer(), false);
  await (await Client.connect(server)).publish("meter/b", "next", 1);
  assert.deepEqual(await (await Client.connect(server, PUMP)).payloads(), ["next"]);
});

test("a clean start deletes the old session", async (t) => {
  const { server, leaveSession, hasOldConsumer } = await oldStore(t);
  await leaveSession();
  await Client.connect(server, { id: "pump" });
  assert.equal(await hasOldConsumer(), false);
  assert.equal((await Client.connect(server, PUMP)).isPresent, false);
});

test("a session that the client has begun on Frond replaces the old one", async (t) => {
  const { server, leaveSession, hasOldConsumer } = await oldStore(t);
  await (await Client.connect(server, PUMP)).subscribe("valve", 1);
  await leaveSession();
  const pump = await Client.connect(server, PUMP);
  await (await Client.connect(server)).publish("valve", "open", 1);
  assert.deepEqual([await pump.payloads(), await hasOldConsumer()], [["open"], false]);
});

test("a session that a nats-server is delivering stays there", async (t) => {
  const { server, nc, leaveSession, hasOldConsumer } = await oldStore(t);
  nc.subscribe("$MQTT.sub.old");
  await leaveSession();
  const pump = await Client.connect(server, PUMP);
  assert.deepEqual([pump.isPresent, await hasOldConsumer()], [false, true]);
});

/**
 * Copies the store at the end of each sync, as a power cut at that moment could leave it: the stream of
 * sessions has only what was synced, and all other changes have reached the disk. `finish` adds a last copy.
 */
function recordPowerCuts(t: TestContext, storeDir: string): { finish(): string[] } {
  const root = join(storeDir, "jetstream");
  const sessionFiles = (dir: string): string[] =>
    readdirSync(dir, { recursive: true, encoding: "utf8" }).filter((path) =>
      /MQTT_sess-\w+.(mark|[\w-]+\.log)$/.test(path),
    );
  const synced = new Map(sessionFiles(root).map((path) => [path, readFileSync(join(root, path))]));
  const copies: string[] = [];
  const cut = (): void => {
    const copy = directory();
    const folder = join(copy, "jetstream");
    cpSync(join(root, "frond.store"), join(folder, "frond.store"), { recursive: true });
    for (const path of sessionFiles(folder))
      writeFileSync(join(folder, path), synced.get(path) ?? "");
    copies.push(copy);
  };
  const sync = t.mock.method(NodeDisk.prototype, "sync", (path: string, done: Completion) => {
    const content = path.includes("MQTT_sess") ? readFileSync(join(root, path)) : null;
    setImmediate(() => {
      cut();
      if (content !== null) synced.set(join(path), content);
      done(null);
    });
  });
  // A removal in the background would delete files while they are being copied.
  const remove = t.mock.method(NodeDisk.prototype, "remove", (path: string, done: Completion) => {
    rmSync(join(root, path), { recursive: true, force: true });
    done(null);
  });
  return {
    finish() {
      cut();
      for (const { mock } of [sync, remove]) mock.restore();
      return [...copies];
    },
  };
}

test("a power cut during the takeover loses neither the session nor its messages", async (t) => {
  const storeDir = directory();
  const on = (dir: string) => ({ mqtt: { port: -1 }, jetstream: { storeDir: dir } });
  const old = await oldStore(t, {}, on(storeDir));
  await old.leaveSession();
  await old.server.stop();
  const { server } = await start(t, on(storeDir));
  await Client.connect(server);
  const cuts = recordPowerCuts(t, storeDir);
  await Client.connect(server, PUMP);
  for (const [i, copy] of cuts.finish().entries()) {
    const { server: after } = await start(t, on(copy));
    const pump = await Client.connect(after, PUMP);
    await (await Client.connect(after)).publish("meter/b", "next", 1);
    assert.deepEqual(
      [pump.isPresent, (await pump.message()).payload],
      [true, "missed"],
      `cut ${i}`,
    );
    assert.equal((await pump.message()).payload, "next");
  }
});
