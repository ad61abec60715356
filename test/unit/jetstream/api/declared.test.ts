/** Declared streams beside running requests, offline streams and a full disk. */
import { deepEqual, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { applyDeclared } from "../../../../src/jetstream/index.ts";
import { Harness, type Loose, SECOND } from "../harness.ts";

/** Returns the errors. */
function declare(h: Harness, config: Loose = {}, acceptsLoss = false): string[] {
  const settings = (["subjects", "max_age"] as const).map((member) => ({
    member,
    option: member,
    acceptsLoss,
  }));
  const declaration = { config: { name: "S", subjects: ["s.>"], ...config }, settings };
  return [...applyDeclared(h.js.accounts.get("A") as Loose, [declaration]).values()];
}

test("a refused max_age removes nothing later, and an accepted one does", () => {
  const h = new Harness();
  declare(h, { max_age: 7 * 86_400 * SECOND });
  h.publish("s.a");
  match(declare(h, { max_age: 420 * SECOND }).join(), /accept_loss/);
  h.advance(500_000);
  h.restart({ kill: true });
  equal(h.state().messages, 1);
  deepEqual(declare(h, { max_age: 420 * SECOND }, true), []);
  h.advance(100);
  equal(h.state().messages, 0);
});

test("a declaration waits for a deletion that is under way", () => {
  const h = new Harness();
  h.addStream();
  for (let i = 0; i < 150; i++)
    h.api(`CONSUMER.CREATE.S.c${i}`, {
      stream_name: "S",
      config: { durable_name: `c${i}`, mem_storage: true },
    });
  const errors: string[][] = [];
  const apply = () => h.js.api.betweenChanges(h.bus(), () => void errors.push(declare(h)));
  // The stream has left the account by then, and still has its store.
  h.js.watcher = {
    changed: ({ isStopped }) => isStopped && h.clock.defer(apply),
    patternsChanged() {},
  };
  equal(h.api("STREAM.DELETE.S").success, true);
  deepEqual(errors, [[]]);
  equal(h.publish("s.a").seq, 1);
});

test("a declaration leaves a running restore alone", () => {
  const h = new Harness();
  h.api("STREAM.RESTORE.S", { config: { name: "S" } });
  deepEqual(declare(h), ["it is being restored from a backup"]);
});

test("a declaration does not take the subjects of an offline stream", () => {
  const h = new Harness();
  h.js.accounts
    .get("A")
    ?.offline.set("OLD", { reason: "unreadable", subjects: ["s.a"], destroy() {} });
  deepEqual(declare(h), ["its subjects overlap those of the offline stream OLD"]);
});

test("a stream that was created on a full disk is saved once there is room", () => {
  const h = new Harness();
  h.disk.capacity = h.disk.usedBytes;
  deepEqual(declare(h), []);
  h.advance(10_000);
  h.disk.capacity = Infinity;
  h.advance(300_000);
  equal(h.publish("s.a").seq, 1);
  h.restart({ kill: true });
  equal(h.state().messages, 1);
});
