/** A rule about a message holds under every name that mappings and imports give it on its way. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { defineAccounts, emptySpec, type Link } from "../../../../src/core/index.ts";
import { hashedEntries } from "../../../../src/core/subject/account-hash.ts";
import { PLACE, Rig } from "../rig.ts";

const service = (account: string, subject: string, to: string) =>
  ({ kind: "service", account, subject, to, share: false }) as const;
const mapping = (source: string, subject: string) => ({
  source,
  destinations: [{ subject, weight: 100, cluster: "" }],
});

/** JetStream is in account A. B has it as `JSA.>`, and C has that as `K.>`. */
class Aliases extends Rig {
  constructor() {
    super({}, {}, { a: { account: "A" }, b: { account: "B" }, c: { account: "C" } });
    const help = service("A", "help", "help");
    const imports = ["JSA.>", "$JS.x.API.>"].map((to) => service("A", "$JS.API.>", to));
    const mappings = [mapping("m.>", "$JS.x.API.>"), mapping("deliver", "local")];
    defineAccounts(this.engine, [
      emptySpec("A"),
      { ...emptySpec("B"), imports: [help, ...imports], mappings },
      { ...emptySpec("C"), imports: [help, service("B", "JSA.>", "K.>")] },
    ]);
  }

  join(kind: "client" | "leaf", user: string, text: string): Link {
    const link = this.engine.open(kind, PLACE, this.now);
    this.send(link, `CONNECT {"user":"${user}","name":"n","headers":true}\r\n${text}`);
    return link;
  }
}

for (const [user, subject] of [
  ["b", "JSA.X"],
  ["b", "m.X"],
  ["c", "K.X"],
] as const) {
  test(`an answer to ${subject} is no request to JetStream`, () => {
    const rig = new Aliases();
    const a = rig.join("client", "a", "SUB help 1\r\nSUB $JS.> 2\r\n");
    const asking = rig.join("client", user, `PUB help ${subject} 0\r\n\r\n`);
    const [reply] = /_R_\S+/.exec(rig.textOf(a.id)) ?? assert.fail("no request");
    rig.send(a, `PUB ${reply} 0\r\n\r\n`);
    assert.doesNotMatch(rig.textOf(a.id), /\$JS\.API\.X/);
    rig.send(asking, `PUB ${subject} 0\r\n\r\n`);
    assert.match(rig.textOf(a.id), /\$JS\.API\.X/);
  });

  test(`a delivery to ${subject} is no request to JetStream`, () => {
    const rig = new Aliases();
    const a = rig.join("client", "a", "SUB $JS.> 1\r\n");
    const leaf = rig.join("leaf", user, "");
    for (const reply of ["", "$JS.FC.a ", "_GR_.aaaaaa.bbbbbb.$JS.ACK.a "])
      rig.send(leaf, `LMSG ${subject} ${reply}0\r\n\r\n`);
    assert.doesNotMatch(rig.textOf(a.id), /\$JS\.API\.X/);
    rig.send(leaf, `LMSG ${subject} inbox 0\r\n\r\n`);
    assert.match(rig.textOf(a.id), /\$JS\.API\.X/);
  });
}

test("no mapping makes an answer a request to JetStream", () => {
  const rig = new Aliases();
  const a = rig.join("client", "a", "SUB help 1\r\n");
  const b = rig.join("client", "b", "SUB $JS.> 1\r\nPUB help m.X 0\r\n\r\n");
  const [reply] = /_R_\S+/.exec(rig.textOf(a.id)) ?? assert.fail("no request");
  rig.send(a, `PUB ${reply} 0\r\n\r\n`);
  assert.doesNotMatch(rig.textOf(b.id), /MSG/);
});

test("a delivery that is mapped keeps its stored subject, and can be acknowledged", () => {
  const rig = new Aliases();
  const b = rig.join("client", "b", "SUB local 1\r\n");
  rig.join("leaf", "b", "LMSG deliver $JS.ACK.S.C.1.1.1.1.0@o.x 0\r\n\r\n");
  assert.ok(rig.textOf(b.id).includes("MSG o.x 1 $JS.ACK.S.C.1.1.1.1.0 0\r\n"));
});

test("a duplicated account in the request info is reduced to one", () => {
  for (const name of ["acc", "a\\u0063c"]) {
    const rig = new Aliases();
    const b = rig.join("client", "b", "SUB x 1\r\n");
    const header = `NATS/1.0\r\nNats-Request-Info: {"${name}":"SYS","acc":"B"}\r\n\r\n`;
    rig.join("leaf", "b", `HMSG x r ${header.length} ${header.length}\r\n${header}\r\n`);
    assert.match(rig.textOf(b.id), /Info: \{"acc":"B"\}/);
  }
});

test("an account's hash holds in an entry for a queue group", () => {
  const entries = ["a.{{account-hash()}}", "a.{{ account-hash() }} q"];
  const [plain, queue] = hashedEntries(entries, { account: "A" });
  assert.equal(queue, `${plain} q`);
});

for (const [account, prefix] of [
  ["A", "box"],
  ["B", "imported"],
] as const)
  for (const [denied, wanted, arrives] of [
    ["orders.>", `${prefix}.*`, true],
    ["orders.>", ">", false],
    [`${prefix}.1`, `${prefix}.*`, false],
  ] as const)
    test(`with ${denied} denied, ${wanted} in ${account} ${arrives ? "gets" : "gets no"} stored orders`, () => {
      const anything = { allow: null, deny: [] };
      const subscribe = { allow: null, deny: [denied] };
      const reader = { account, permissions: { publish: anything, subscribe, responses: null } };
      const rig = new Rig({}, {}, { reader, hub: { account: "A" } });
      const names = { account: "A", subject: "box.*", to: "imported.*" };
      const imports = [{ kind: "stream", ...names, allowTrace: false }] as const;
      defineAccounts(rig.engine, [emptySpec("A"), { ...emptySpec("B"), imports }]);
      const client = rig.engine.open("client", PLACE, rig.now);
      rig.send(client, `CONNECT {"user":"reader"}\r\nSUB ${wanted} 1\r\n`);
      const hub = rig.engine.open("leaf", PLACE, rig.now);
      const reply = "$JS.ACK.s.c.1.1.1.1.0@orders.1";
      rig.send(hub, `CONNECT {"user":"hub"}\r\nLMSG box.1 ${reply} 0\r\n\r\n`);
      assert.equal(rig.textOf(client.id).includes("MSG orders.1 "), arrives);
    });

test("a subject that only begins with an awaited reply does not use up the answer", () => {
  const rig = new Aliases();
  const serving = rig.join("client", "a", "SUB help 1\r\n");
  const asking = rig.join("client", "b", "SUB box 1\r\nPUB help box 0\r\n\r\n");
  const [reply] = /_R_\S+/.exec(rig.textOf(serving.id)) ?? assert.fail("no request");
  rig.send(serving, `PUB ${reply}.x 1\r\nx\r\nPUB ${reply}x 1\r\nx\r\nPUB ${reply} 1\r\nr\r\n`);
  assert.deepEqual(rig.textOf(asking.id).match(/(?<=MSG box 1 1\r\n)./g), ["r"]);
});

test("JetStream learns the original reply subject of a pull from another account", () => {
  const rig = new Aliases();
  const jetStream = rig.join("client", "a", "SUB $JS.> 1\r\n");
  rig.join("client", "c", "PUB K.CONSUMER.MSG.NEXT.S.C box 0\r\n\r\nPUB K.INFO other 0\r\n\r\n");
  assert.deepEqual(rig.textOf(jetStream.id).match(/"reply":"\w+"|API\.INFO/g), [
    '"reply":"box"',
    "API.INFO",
  ]);
});

test("an ordinary subject is mapped beside the mappings of a JetStream domain", () => {
  const rig = new Rig({}, {}, { a: { account: "A" } });
  const mappings = [mapping("$JS.hub.API.>", "$JS.API.>"), mapping("old", "new")];
  defineAccounts(rig.engine, [{ ...emptySpec("A"), mappings }]);
  const link = rig.engine.open("client", PLACE, rig.now);
  rig.send(link, 'CONNECT {"user":"a"}\r\nSUB > 1\r\nPUB old 0\r\n\r\n');
  assert.match(rig.textOf(link.id), /MSG new 1/);
});
