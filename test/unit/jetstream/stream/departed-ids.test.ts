/** A work queue remembers the IDs of messages that have left it. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { Harness, SECOND } from "../harness.ts";

function queue(more: object = {}): Harness {
  const h = new Harness({ syncsFirst: true });
  h.addStream({ retention: "workqueue", duplicate_window: 60 * SECOND });
  const config = { durable_name: "C", ack_policy: "explicit", ...more };
  h.api("CONSUMER.CREATE.S.C", { stream_name: "S", config });
  return h;
}

const publish = (h: Harness, id: string) => h.publish("s.a", "", { "Nats-Msg-Id": id });

function pass(h: Harness, ids: string[]): void {
  for (const id of ids) {
    equal(publish(h, id).duplicate, undefined);
    h.request(h.request("$JS.API.CONSUMER.MSG.NEXT.S.C").reply, "+ACK");
  }
  equal(h.state().messages, 0);
}

const numbered = (count: number): string[] => Array.from({ length: count }, (_, i) => `id-${i}`);

for (const end of ["stop", "kill", "power failure"]) {
  test(`the IDs of acknowledged messages survive a ${end}, twice`, () => {
    for (const ids of [["one"], ['é"\\', "x".repeat(300)], numbered(300)]) {
      const h = queue();
      pass(h, ids);
      for (let round = 0; round < 2; round++) {
        // The sync of this message also covers the removals before it.
        h.publish("s.b");
        if (end === "power failure") h.disk.powerOff();
        h.restart({ kill: end !== "stop", downFor: 10_000 });
        deepEqual(
          ids.map((id) => publish(h, id)),
          ids.map((_, i) => ({ stream: "S", seq: i + 1, duplicate: true })),
        );
      }
      h.restart({ downFor: 41_000 });
      equal(publish(h, ids[0] ?? "").duplicate, undefined);
    }
  });
}

test("the ID of a message that a power failure has lost does not drop the retry", () => {
  const h = queue();
  pass(h, numbered(30));
  h.disk.syncDelay = 1000;
  h.send("s.a", "", { "Nats-Msg-Id": "late" });
  h.advance(10);
  h.disk.powerOff();
  h.disk.syncDelay = 0;
  h.restart({ kill: true });
  publish(h, "late");
  equal(h.state().messages, 1);
});

test("expired IDs leave the disk", () => {
  const h = queue();
  pass(h, numbered(50));
  const entries = () => h.js.accounts.get("A")?.streams.get("S")?.store.openJournal("ids").read();
  ok(entries()?.length === 50);
  h.advance(62_000);
  deepEqual(entries(), []);
});

test("a note in the stored format of version 1 is read", () => {
  const h = queue();
  pass(h, ["other"]);
  const note = `1\n[1,${h.date},"s.a","kept"]`;
  h.js.accounts.get("A")?.streams.get("S")?.store.setNote("ids", note);
  h.restart();
  equal(publish(h, "kept").duplicate, true);
});

/** Syncs of the IDs never end. */
function stallIds(h: Harness): () => void {
  const sync = h.disk.sync.bind(h.disk);
  h.disk.sync = (path, done) => void (path.includes("ids/") || sync(path, done));
  return () => void (h.disk.sync = sync);
}

for (const mem_storage of [false, true])
  test(`no removal is durable before its ID (mem_storage: ${mem_storage})`, () => {
    const h = queue({ mem_storage });
    const ids = numbered(100);
    const mend = stallIds(h);
    pass(h, ids);
    h.advance(10_000);
    h.publish("s.b");
    h.disk.powerOff();
    mend();
    h.restart({ kill: true });
    ok(ids.every((id) => publish(h, id).duplicate === true));
    equal(h.state().messages, mem_storage ? 101 : 1);
  });

test("the removals of a consumer in memory are written at once", () => {
  const h = queue({ mem_storage: true });
  pass(h, numbered(20));
  h.advance(50);
  h.restart({ kill: true });
  equal(h.state().messages, 0);
});

test("slow acks share one sync of their IDs", () => {
  const h = queue();
  pass(h, ["first"]);
  h.advance(10_000);
  const sync = h.disk.sync.bind(h.disk);
  let syncs = 0;
  h.disk.sync = (path, done) => {
    if (path.includes("/ids/")) syncs++;
    sync(path, done);
  };
  for (const id of numbered(40)) {
    pass(h, [id]);
    h.advance(100);
  }
  h.advance(5000);
  equal(syncs, 1);
});
