/** `drainSpools`, in Node and in `frond/browser`. */
import { deepEqual, equal, rejects } from "node:assert/strict";
import { test } from "node:test";
import { WebSocket } from "ws";
import { type LeafRemoteInput, startLeaf } from "../../../src/browser/index.ts";
import { startServer } from "../../../src/server/index.ts";

Object.assign(globalThis, { WebSocket });

const spool = { subjects: "notes.>", store: "memory" } as const;
const PLATFORMS = {
  Node: (remote: LeafRemoteInput) => startServer({ leafnodes: { remotes: [remote] } }),
  browser: (remote: LeafRemoteInput) => startLeaf({ remotes: [remote] }),
};

for (const [platform, start] of Object.entries(PLATFORMS)) {
  test(`${platform}: a drain waits through an outage until the hub has every message`, async (t) => {
    const hub = await startServer({
      leafnodes: { port: -1 },
      websocket: { port: -1, noTls: true },
    });
    t.after(() => hub.stop());
    const got: string[] = [];
    hub.subscribe("notes.>", (message) => void got.push(message.string()));
    const leaf = await start({ url: hub.websocketUrl, disabled: true, spool });
    t.after(() => leaf.stop());
    await leaf.drainSpools();
    const sent = Array.from({ length: 500 }, (_, i) => String(i));
    for (const text of sent) leaf.publish("notes.new", text);
    const drained = leaf.drainSpools();
    leaf.remotes.enable(1);
    await drained;
    await leaf.stop();
    await hub.flush();
    deepEqual(got, sent);
  });

  test(`${platform}: a signal or a stop rejects a drain, and the messages stay`, async (t) => {
    const leaf = await start({ url: "ws://127.0.0.1:1", disabled: true, spool });
    t.after(() => leaf.stop());
    leaf.publish("notes.new", "kept");
    await rejects(leaf.drainSpools({ signal: AbortSignal.timeout(50) }), { name: "TimeoutError" });
    await rejects(leaf.drainSpools({ signal: AbortSignal.abort() }), { name: "AbortError" });
    await leaf.flush();
    equal(leaf.spools[0]?.msgs, 1);
    const stopped = rejects(leaf.drainSpools(), { code: "STOPPED" });
    await leaf.stop();
    await stopped;
  });
}
