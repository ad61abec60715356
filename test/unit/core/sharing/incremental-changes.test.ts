/** An account with many subscriptions takes up a change in turns. Meanwhile what is revoked holds, and what stays is as it was. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { defineAccounts, emptySpec, type Link } from "../../../../src/core/index.ts";
import { acceptedUser } from "../../../../src/testing/fixtures.ts";
import { type Member, Mesh } from "../links/route/mesh.ts";
import { PLACE, Rig } from "../rig.ts";
import { slowTest } from "../../../support/slow.ts";

const MANY = Array.from({ length: 20_000 }, (_, i) => `SUB s.${i} ${i}\r\n`).join("");

const ONLY_OK = {
  publish: { allow: null, deny: [] },
  subscribe: { allow: ["ok"], deny: [] },
  responses: null,
};

function world(): Rig {
  return new Rig({}, {}, { a: { account: "A" }, b: { account: "B" } });
}

function join(rig: Rig, kind: "client" | "leaf", user: string, text = ""): Link {
  const link = rig.engine.open(kind, PLACE, rig.now);
  rig.send(link, `CONNECT {"user":"${user}","verbose":false}\r\n${text}`);
  rig.takeTurns();
  return link;
}

function importing({ engine }: Pick<Rig, "engine">, ...subjects: string[]): void {
  const imports = subjects.map(
    (subject) =>
      ({ kind: "stream", account: "A", subject, to: subject, allowTrace: false }) as const,
  );
  defineAccounts(engine, [emptySpec("A"), { ...emptySpec("B"), imports }]);
}

/** Publishes once in each turn that the change takes; returns how often. */
function meanwhile(rig: Rig, publisher: Link): number {
  let sent = 0;
  for (; !rig.engine.scheduler.jobs.isEmpty; sent++) {
    rig.send(publisher, "PUB s.last 0\r\n\r\n");
    rig.engine.advance(rig.now);
  }
  assert.ok(sent > 3, "the change takes turns");
  return sent;
}

slowTest("nothing passes an import that is gone, and it works again when it is back", () => {
  const rig = world();
  importing(rig, "s.>");
  const receiver = join(rig, "client", "b", `${MANY}SUB s.last x\r\n`);
  const publisher = join(rig, "client", "a");
  importing(rig);
  rig.send(publisher, "PUB s.last 0\r\n\r\n");
  assert.equal(receiver.outMsgs, 0);
  importing(rig, "s.>");
  assert.equal(meanwhile(rig, publisher), receiver.outMsgs);
  importing(rig, "other");
  const before = receiver.outMsgs;
  meanwhile(rig, publisher);
  assert.equal(receiver.outMsgs, before);
});

test("nothing reaches a subscription that the new allow list leaves out", () => {
  const rig = world();
  const receiver = join(rig, "client", "b", `${MANY}SUB s.last x\r\nSUB ok y\r\n`);
  const publisher = join(rig, "client", "b", "PUB s.last 0\r\n\r\n");
  rig.engine.updateUser(receiver, acceptedUser("b", { account: "B", permissions: ONLY_OK }));
  rig.send(publisher, "PUB ok 0\r\n\r\n");
  meanwhile(rig, publisher);
  assert.deepEqual([receiver.outMsgs, receiver.checksDelivery], [2, false]);
});

slowTest("a leaf node gets one copy through an import while another one changes", () => {
  const rig = world();
  importing(rig, "s.>");
  const leaf = join(rig, "leaf", "b", "LS+ s.last\r\nLS+ s.*\r\n");
  join(rig, "client", "b", MANY);
  const publisher = join(rig, "client", "a");
  importing(rig, "s.>", "other");
  assert.equal(meanwhile(rig, publisher), leaf.outMsgs);
});

for (const [before, after] of [
  ["s.*", "s.>"],
  ["s.>", "s.last"],
] as const)
  test(`subjects in both imports arrive once while an import of ${before} changes to ${after}`, () => {
    const rig = world();
    importing(rig, before);
    const leaf = join(rig, "leaf", "b", "LS+ s.last\r\nLS+ s.*\r\n");
    const client = join(rig, "client", "b", `${MANY}SUB s.last x\r\n`);
    const publisher = join(rig, "client", "a");
    importing(rig, after);
    const sent = meanwhile(rig, publisher);
    assert.deepEqual([client.outMsgs, leaf.outMsgs], [sent, sent]);
  });

for (const what of ["import", "right"])
  test(`a queue group loses nothing to a member at another server whose ${what} is revoked`, () => {
    const [here, there] = Mesh.of(2) as [Member, Member];
    importing(here, "s.>");
    const revoked = here.client(`${MANY}SUB s.* q x\r\n`, what === "import" ? "b" : "a");
    const worker = there.client("SUB s.last q 1\r\n", "a");
    const publisher = there.client("", "a");
    there.feed(publisher, "PUB s.last 0\r\n\r\n".repeat(100));
    if (what === "import") importing(here, "other");
    else here.engine.updateUser(revoked, acceptedUser("a", { account: "A", permissions: ONLY_OK }));
    there.send(publisher, "PING\r\n");
    assert.deepEqual([worker.outMsgs, revoked.outMsgs], [100, 0]);
  });

slowTest("a queue member still gets the allowed subjects after others are revoked", () => {
  const rig = world();
  importing(rig, "s.*");
  const member = join(rig, "client", "b", `${MANY}SUB s.* q x\r\n`);
  const publisher = join(rig, "client", "a");
  importing(rig, "s.last");
  rig.send(publisher, "PUB s.other 0\r\n\r\n");
  assert.equal(meanwhile(rig, publisher), member.outMsgs);
});

test("a subscription that ends during an import update leaves no shadow", () => {
  const rig = world();
  importing(rig, "s.>");
  const before = rig.engine.account("A").sublist.count;
  // A walk takes the few subscriptions of one subject together, and may pause between them.
  const subs = Array.from({ length: 20_000 }, (_, i) => `SUB s.${i % 2003} q ${i}\r\n`);
  const client = join(rig, "client", "b", subs.join(""));
  importing(rig, "s.>", "other");
  rig.send(client, subs.map((_, i) => `UNSUB ${i}\r\n`).join(""));
  rig.takeTurns();
  assert.equal(rig.engine.account("A").sublist.count, before);
});

slowTest("the last of several overlapping changes applies", () => {
  const rig = world();
  importing(rig, "s.>");
  const client = join(rig, "client", "b", MANY);
  const publisher = join(rig, "client", "a");
  // As deep as no stack is.
  for (let i = 0; i < 20_000; i++) importing(rig, i % 2 === 0 ? "other" : "s.*");
  rig.send(client, "UNSUB 1\r\n");
  rig.takeTurns();
  rig.send(publisher, "PUB s.1 0\r\n\r\nPUB s.2 0\r\n\r\n");
  assert.deepEqual([client.state, client.outMsgs], ["active", 1]);
});

slowTest("continuous changes do not keep a new import from reaching any subscription", () => {
  const rig = world();
  importing(rig, "s.>");
  const client = join(rig, "client", "b", `${MANY}SUB z.last x\r\n`);
  const publisher = join(rig, "client", "a");
  for (let i = 0; i < 5000 && client.outMsgs === 0; i++) {
    importing(rig, "s.>", "z.>", `other${i}`);
    rig.engine.advance(rig.now);
    rig.send(publisher, "PUB z.last 0\r\n\r\n");
  }
  assert.equal(client.outMsgs, 1);
});

test("changing only service imports does no work per subscription", () => {
  const rig = world();
  importing(rig, "s.>");
  join(rig, "client", "b", MANY);
  const offer = {
    subject: "svc",
    responseType: "singleton",
    threshold: 1,
    latency: null,
    allowTrace: false,
  } as const;
  defineAccounts(rig.engine, [{ ...emptySpec("A"), exports: [offer] }]);
  assert.ok(rig.engine.scheduler.jobs.isEmpty);
});

for (const [what, subject, to] of [
  ["renamed", "s.>", "q.>"],
  ["narrowed", "s.other", "s.other"],
] as const)
  test(`a queue group loses nothing to a member at another server whose import is ${what}`, () => {
    const [here, there] = Mesh.of(2) as [Member, Member];
    importing(here, "s.>");
    here.client(`${MANY}SUB s.* q x\r\n`, "b");
    const worker = there.client("SUB s.last q 1\r\n", "a");
    const publisher = there.client("", "a");
    there.feed(publisher, "PUB s.last 0\r\n\r\n".repeat(100));
    const imports = [{ kind: "stream", account: "A", subject, to, allowTrace: false }] as const;
    defineAccounts(here.engine, [{ ...emptySpec("B"), imports }]);
    there.send(publisher, "PING\r\n");
    assert.equal(worker.outMsgs, 100);
  });
