/** What leaf links get of the streams that their account imports. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { defineAccounts, emptySpec, type Link } from "../../../../src/core/index.ts";
import { linkPair } from "../../../../src/testing/index.ts";
import { PLACE, Rig } from "../rig.ts";

/** A leaf node in account B, which imports `ev.*` of the client's account. */
function importingLeaf(interest: string): { rig: Rig; leaf: Link; client: Link } {
  const rig = new Rig({}, {}, { a: { account: "A" }, b: { account: "B" } });
  const names = { account: "A", subject: "ev.*", to: "ev.*" };
  const imported = { kind: "stream", ...names, allowTrace: false } as const;
  defineAccounts(rig.engine, [emptySpec("A"), { ...emptySpec("B"), imports: [imported] }]);
  rig.engine.flush();
  const leaf = rig.engine.open("leaf", { ...PLACE, connectionType: "LEAFNODE" }, rig.now);
  rig.send(leaf, `CONNECT {"user":"b","headers":true,"version":"2.15.3"}\r\n`);
  rig.send(leaf, interest);
  const client = rig.engine.open("client", PLACE, rig.now);
  rig.send(client, `CONNECT {"user":"a","verbose":false}\r\n`);
  return { rig, leaf, client };
}

test("a leaf link with two subscriptions gets one copy through an import, large or small", () => {
  const { rig, leaf, client } = importingLeaf("LS+ ev.*\r\nLS+ ev.1\r\n");
  for (const [sent, size] of [100, 40_000].entries()) {
    rig.send(client, `PUB ev.1 ${size}\r\n${"x".repeat(size)}\r\n`);
    rig.send(leaf, "PONG\r\n".repeat(9));
    assert.equal(rig.textOf(leaf.id).split("LMSG ").length - 1, sent + 1, `${size} bytes`);
  }
});

test("a leaf link's copy through an import names all queue groups behind it, whatever else it takes", () => {
  const groups = "LS+ ev.1 one 1\r\nLS+ ev.* two 3\r\n";
  for (const interest of [`LS+ ev.*\r\n${groups}`, `${groups}LS+ ev.1\r\n`, groups]) {
    const { rig, leaf, client } = importingLeaf(interest);
    rig.send(client, "PUB ev.1 2\r\nhi\r\n");
    const copies = rig.textOf(leaf.id).match(/LMSG .*/g);
    assert.equal(copies?.length, 1);
    assert.match(copies[0] ?? "", /^LMSG ev\.1 \| (?:one two|two one) 2$/);
  }
});

test("requests through a service import are not delivered through a stream import", () => {
  const accounts = { a: { account: "A" }, b: { account: "B" }, c: { account: "C" } };
  const rig = new Rig({}, {}, accounts);
  const names = { account: "A", subject: "ev.*", to: "ev.*" };
  const stream = { kind: "stream", ...names, allowTrace: false } as const;
  const service = { kind: "service", ...names, share: false } as const;
  defineAccounts(rig.engine, [
    emptySpec("A"),
    { ...emptySpec("B"), imports: [stream] },
    { ...emptySpec("C"), imports: [service] },
  ]);
  const connect = (kind: "client" | "leaf", user: string, text: string): Link => {
    const link = rig.engine.open(kind, PLACE, rig.now);
    rig.send(link, `CONNECT {"user":"${user}","verbose":false,"version":"2.15.3"}\r\n${text}`);
    return link;
  };
  const listeners = [
    connect("leaf", "b", "LS+ ev.1\r\n"),
    connect("client", "b", "SUB ev.1 1\r\n"),
  ];
  const responder = connect("client", "a", "SUB ev.1 1\r\n");
  connect("client", "c", "SUB box 1\r\nPUB ev.1 box 3\r\nask\r\n");
  assert.match(rig.textOf(responder.id), /ask/);
  for (const link of listeners) assert.doesNotMatch(rig.textOf(link.id), /ask/);
  connect("client", "a", "PUB ev.1 4\r\ntold\r\n");
  for (const link of listeners) assert.match(rig.textOf(link.id), /told/);
});

test("a leaf link gets similar messages from two publishers that used the same buffer", () => {
  const { sim, hub, leaf } = linkPair({
    hub: { users: { a: { account: "A" }, "": { account: "B" } } },
    leaf: { users: { "": { account: "$G" } } },
  });
  const names = { account: "A", subject: "ev", to: "ev" };
  const imported = { kind: "stream", ...names, allowTrace: false } as const;
  defineAccounts(hub.engine, [emptySpec("A"), { ...emptySpec("B"), imports: [imported] }]);
  hub.engine.flush();
  const publishers = [sim.client(hub, { user: "a" }), sim.client(hub, { user: "a" })];
  const got = sim.client(leaf, {}).subscribe("ev");
  sim.run(500);
  for (const publisher of publishers) {
    publisher.publish("ev", "x".repeat(300_000));
    sim.run(5000);
  }
  assert.equal(got.received.length, 2);
});

test("an account update that arrives as the previous one finishes stays in force", () => {
  const rig = new Rig();
  const subject = "a.>";
  const stream = { kind: "stream", account: "S", subject, to: subject, allowTrace: false } as const;
  const define = (imports: readonly (typeof stream)[]): void =>
    rig.engine.at(rig.now, () =>
      defineAccounts(rig.engine, [emptySpec("S"), { ...emptySpec("$G"), imports }]),
    );
  const { sublist } = rig.engine.global;
  define([stream]);
  const client = rig.client();
  // A turn ends after a number of them that is a power of two.
  for (let i = 0; i < 1024; i++) {
    rig.send(client, `SUB a.${i} ${i}\r\n`);
    if (sublist.count % 64 !== 0) continue;
    rig.now++;
    define([]);
    define([stream]);
    rig.takeTurns();
    assert.equal(rig.engine.account("S").sublist.count, sublist.count);
    assert.ok(rig.engine.global.observer !== null, `${sublist.count} subscriptions`);
  }
});

test("a large message that nobody may have is not kept once for each of many imports", () => {
  const rig = new Rig({}, {}, { a: { account: "A" } });
  const imports = Array.from(
    { length: 300 },
    (_, i) =>
      ({ kind: "stream", account: "A", subject: "ev", to: `in.${i}`, allowTrace: false }) as const,
  );
  defineAccounts(rig.engine, [emptySpec("A"), { ...emptySpec("B"), imports }]);
  const hub = rig.remote({ account: "B", denyExports: ["in.*"] });
  const info = 'INFO {"server_id":"H","client_id":1,"leafnode_urls":[],"info_on_connect":true}';
  rig.send(hub, `${info}\r\nINFO {"connect_info":true}\r\nLS+ > q 1\r\n`);
  const client = rig.engine.open("client", PLACE, rig.now);
  rig.takeTurns();
  assert.equal(rig.engine.account("A").sublist.count, imports.length);
  rig.send(client, `CONNECT {"user":"a"}\r\nPUB ev 1000000\r\n${"x".repeat(1e6)}\r\n`);
  assert.ok(rig.allocated < 30e6, `${rig.allocated} bytes`);
});
