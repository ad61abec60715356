/** MQTT with file storage on a disk that refuses every write. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { StorageError } from "../../../../src/storage/index.ts";
import { NodeDisk } from "../../../../src/storage/node/index.ts";
import { logged, start } from "../peers.ts";
import { bytes, Client, DISCONNECT, u32 } from "./client.ts";

const QUOTA_EXCEEDED = 0x97;
const V5 = { v5: true };
const session = (id: string) => ({ ...V5, id, resume: true, properties: bytes(0x11) + u32(1000) });

/** A server with a queued and a retained message, whose disk has then become full. */
async function withFullDisk(t: TestContext) {
  const storeDir = mkdtempSync(join(tmpdir(), "frond-mqtt-"));
  const mqtt = { port: -1, jsApiTimeout: 600_000 };
  const { server, log } = await start(t, { mqtt, jetstream: { storeDir } });
  t.after(() => rmSync(storeDir, { recursive: true, force: true }));
  const away = await Client.connect(server, session("away"));
  await away.subscribe("t", 1);
  away.drop();
  const publisher = await Client.connect(server, V5);
  await publisher.publish("t", "queued", 1);
  await publisher.publish("state", "old", 1, true);
  const late = await Client.connect(server, session("late"));
  const error = new StorageError("full", "no space left on device");
  const refuse: NodeDisk["write"] = (_path, _at, _bytes, done) => done(error);
  const { mock } = t.mock.method(NodeDisk.prototype, "write", refuse);
  return { server, log, publisher, late, makeRoom: () => mock.restore() };
}

test("a full disk closes a publisher with the cause, and sessions get their messages", async (t) => {
  const { server, log, publisher, late, makeRoom } = await withFullDisk(t);
  await assert.rejects(publisher.publish("t", "refused", 1));
  assert.equal((await publisher.next(DISCONNECT)).charCodeAt(0), QUOTA_EXCEEDED);
  await logged(log, /MQTT store: unable to store a message: no space left on device/);
  await assert.rejects(late.subscribe("u", 1));
  assert.equal((await late.next(DISCONNECT)).charCodeAt(0), QUOTA_EXCEEDED);
  // The second connection finds a consumer whose state could not be written.
  for (let attempt = 0; attempt < 2; attempt++) {
    const back = await Client.connect(server, session("away"));
    assert.equal((await back.message()).payload, "queued");
    await logged(log, /Cannot write to .*consumers/);
    back.drop();
  }
  makeRoom();
  await logged(log, /MQTT_msgs-\w+ works again/);
  assert.equal(await (await Client.connect(server)).publish("t", "accepted", 1), 0);
});

test("a retained message that a full disk refuses leaves the earlier one", async (t) => {
  const { server, publisher, makeRoom } = await withFullDisk(t);
  await assert.rejects(publisher.publish("state", "new", 1, true));
  const reader = await Client.connect(server);
  await reader.subscribe("state");
  assert.equal((await reader.message()).payload, "old");
  makeRoom();
});
