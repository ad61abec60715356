/** MQTT's expiry intervals on a machine whose date is wrong or is set. */
import { deepEqual, ok } from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { bytes, Client, start, u32 } from "./client.ts";

const realDate = Date.now;
const TO_1970 = 60_000 - realDate();
const DEVICE = { id: "device", v5: true, resume: true, properties: bytes(0x11) + u32(3600) };
const root = mkdtempSync(join(tmpdir(), "frond-mqtt-clock-"));
after(() => rmSync(root, { recursive: true, force: true }));

for (const [name, before, later, restarts] of [
  ["the clock is set after a boot in 1970", TO_1970, 0, false],
  ["a right boot follows one in 1970", TO_1970, 0, true],
  ["a boot in 1970 follows a right one", 0, TO_1970, true],
] as const) {
  test(`sessions and messages keep their expiry when ${name}`, async (t) => {
    t.after(() => void (Date.now = realDate));
    Date.now = () => realDate() + before;
    const options = { mqtt: { port: -1 }, jetstream: { storeDir: join(root, name) } };
    let server = await start(t, options);
    const device = await Client.connect(server, DEVICE);
    await device.subscribe("queued", 1);
    device.drop();
    const publisher = await Client.connect(server, { v5: true });
    await publisher.publish("queued", "q", 1, false, bytes(2) + u32(600));
    await publisher.publish("retained", "r", 1, true, bytes(2) + u32(600));
    if (restarts) await server.stop();
    Date.now = () => realDate() + later;
    if (restarts) server = await start(t, options);
    const back = await Client.connect(server, DEVICE);
    ok(back.isPresent);
    const queued = await back.message();
    await back.subscribe("retained", 1);
    const retained = await back.message();
    deepEqual([queued.payload, retained.payload], ["q", "r"]);
    for (const { properties } of [queued, retained]) {
      const seconds = Buffer.from(properties, "latin1").readUInt32BE(1);
      ok(seconds > 300 && seconds <= 602, `${seconds} s are left`);
    }
  });
}
