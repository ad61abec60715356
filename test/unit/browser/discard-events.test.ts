/** `events({ discards: true })`, in Node and in `frond/browser`. */
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { type LeafRemoteInput, startLeaf } from "../../../src/browser/index.ts";
import { startServer } from "../../../src/server/index.ts";

const spool = { subjects: "notes.>", store: "memory", maxMsgs: 2 } as const;
const remotes: LeafRemoteInput[] = [{ url: "ws://127.0.0.1:1", disabled: true, spool }];
const PLATFORMS = {
  Node: () => startServer({ leafnodes: { remotes } }),
  browser: () => startLeaf({ remotes }),
};

for (const [platform, start] of Object.entries(PLATFORMS)) {
  test(`${platform}: each discard is reported once, and only to readers that ask`, async (t) => {
    const leaf = await start();
    t.after(() => leaf.stop());
    const write = async (count: number): Promise<void> => {
      for (let i = 0; i < count; i++) {
        leaf.publish("notes.new", "note");
        await leaf.flush();
      }
    };
    const others = [leaf.events(), leaf.events({ failures: true })];
    await write(5);
    const events = leaf.events({ discards: true });
    const { value: first } = await events.next();
    deepEqual(
      [first.type, first.reason, first.count, first.spool.remoteId],
      ["spool.discarded", "maxMsgs", 3, 1],
    );
    await write(20);
    await leaf.stop();
    const counts = [];
    for await (const event of events)
      if (event.type === "spool.discarded") counts.push(event.count);
    // The stop loses the two that are in memory.
    deepEqual(counts, [20, 2]);
    for (const reader of others) {
      const types: string[] = [];
      for await (const { type } of reader) types.push(type);
      equal(types.includes("spool.discarded"), false);
    }
  });
}
