/** Imports and exports of account JWTs are held to the rules that those of a file are, with their hashes resolved. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { optionsFromObject } from "../../../../src/config/index.ts";
import { withAccountHashes } from "../../../../src/core/index.ts";
import { Key } from "../../auth/fixtures.ts";
import { Operator, push, request, user } from "../operators.ts";
import { logged } from "../peers.ts";
import { slowTest } from "../../../support/slow.ts";

type Json = Record<string, unknown>;

const HASH = "{{account-hash()}}";
const OF_EXPORTER = "{{account-hash-import()}}";
const hashOf = (account: string): string => withAccountHashes(HASH, { account }) as string;

async function world(t: TestContext) {
  const operator = new Operator();
  const { server, log } = await operator.startFull(t);
  const system = await user(t, server, operator.system);
  const define = (account: Key, nats: Json = {}): Promise<string> =>
    push(system, operator.token(account, nats));
  const [a, b] = [new Key("account"), new Key("account")];
  for (const account of [a, b]) await define(account);
  /** How many copies of one message arrive. */
  const copies = async (from: Key, to: Key, subject: string): Promise<number> => {
    const [sender, taker] = [await user(t, server, from), await user(t, server, to)];
    taker.send(`SUB ${subject} 1\r\nPING\r\n`);
    await taker.until(/PONG/);
    sender.send(`PUB ${subject} 0\r\n\r\nPING\r\n`);
    await sender.until(/PONG/);
    taker.send("PING\r\n");
    await taker.until(/PONG[^]*PONG/);
    return taker.received.split("MSG ").length - 1;
  };
  return { a, b, define, copies, log };
}

slowTest(
  "the service import that would close a circle is refused, and the others stay",
  async (t) => {
    const { a, b, define, copies, log } = await world(t);
    const service = { subject: "u", type: "service" };
    const from = ({ public: account }: Key): Json => ({
      exports: [service],
      imports: [{ ...service, account }],
    });
    await define(b, { exports: [service] });
    await define(a, from(b));
    assert.equal(await copies(a, b, "u"), 1);
    await define(b, from(a));
    await logged(log, /Error adding service import "u" from account .*: import forms a cycle/);
    await define(a, from(b));
    assert.deepEqual(
      [await copies(a, b, "u"), await copies(b, a, "u"), await copies(a, a, "u")],
      [1, 0, 1],
    );
  },
);

for (const type of ["stream", "service"]) {
  const way = (a: Key, b: Key): [Key, Key] => (type === "stream" ? [a, b] : [b, a]);

  test(`a ${type} that is imported under two spellings arrives once`, async (t) => {
    const { a, b, define, copies } = await world(t);
    const subject = `u.${hashOf(a.public)}`;
    await define(a, { exports: [{ subject: "u.*", type }] });
    const imports = [subject, `u.${OF_EXPORTER}`].map((one) => ({
      subject: one,
      type,
      account: a.public,
    }));
    await define(b, { imports });
    assert.equal(await copies(...way(a, b), subject), 1);
  });

  test(`a ${type} that is private under one spelling is private`, async (t) => {
    const { a, b, define, copies } = await world(t);
    const subject = `u.${hashOf(a.public)}`;
    await define(a, {
      exports: [
        { subject, type },
        { subject: `u.${HASH}`, type, token_req: true },
      ],
    });
    await define(b, { imports: [{ subject, type, account: a.public }] });
    assert.equal(await copies(...way(a, b), subject), 0);
  });

  test(`an import of a ${type} that cannot be resolved does not hold`, async (t) => {
    const { a, b, define, copies } = await world(t);
    const subject = "u.{{account-hash(1)}}";
    await define(a, { exports: [{ subject: "u.*", type }] });
    await define(b, { imports: [{ subject, type, account: a.public }] });
    assert.equal(await copies(...way(a, b), subject), 0);
  });
}

test("a token with a mapping that cannot work is refused", async (t) => {
  const { a, define } = await world(t);
  const mapped = (subject: string): Promise<string> =>
    define(a, { mappings: { m: [{ subject, weight: 100 }] } });
  assert.match(
    await mapped(`d.${OF_EXPORTER}`),
    /validation failed - mapping "m" -> .*not available/,
  );
  assert.match(await mapped("d.{{wildcard(2)}}"), /validation failed - mapping "m" -> /);
  assert.equal(await mapped(`d.${HASH}`), "jwt updated");
});

test("a file that imports a service under two spellings is refused", () => {
  const imports = [hashOf("A"), OF_EXPORTER].map((one) => ({
    service: { account: "A", subject: `u.${one}` },
  }));
  const accounts = { A: { exports: [{ service: "u.*" }] }, B: { imports } };
  assert.throws(() => optionsFromObject({ accounts }), /duplicate service import subject/);
});

slowTest("an accepted import is checked again when its target changes", async (t) => {
  const { a, b, define, copies } = await world(t);
  const exports = ["u", "v"].map((subject) => ({ subject, type: "service" }));
  const importing = ({ public: account }: Key, subject: string): Json => ({
    exports,
    imports: [{ subject, local_subject: "u", type: "service", account }],
  });
  await define(b, { exports });
  await define(a, importing(b, "v"));
  await define(b, importing(a, "u"));
  assert.equal(await copies(b, a, "u"), 1);
  await define(a, importing(b, "u"));
  assert.equal(await copies(b, b, "u"), 1);
});

slowTest(
  "an import holds again when its export is back, whatever the exporter has imported since",
  async (t) => {
    const { a, b, define, copies } = await world(t);
    const service = { subject: "u", type: "service" };
    const imports = [{ ...service, account: a.public, local_subject: "alias" }];
    await define(a, { exports: [service] });
    await define(b, { imports: [{ ...service, account: a.public }] });
    assert.equal(await copies(b, a, "u"), 1);
    for (const nats of [{ exports: [service], imports }, {}, { exports: [service], imports }])
      await define(a, nats);
    assert.equal(await copies(b, a, "u"), 1);
  },
);

slowTest(
  "an import whose export is temporarily missing still counts in cycle detection",
  async (t) => {
    const { a, b, define, copies } = await world(t);
    const exports = [{ subject: "u", type: "service" }];
    const from = ({ public: account }: Key): Json[] => [{ ...exports[0], account }];
    await define(a, { exports });
    await define(b, { exports, imports: from(a) });
    assert.equal(await copies(b, a, "u"), 1);
    for (const nats of [{}, { imports: from(b) }, { exports, imports: from(b) }])
      await define(a, nats);
    assert.deepEqual([await copies(b, a, "u"), await copies(a, a, "u")], [1, 1]);
  },
);

test("a JWT may import the system account's built-in CONNZ and STATZ, for its own account only", async (t) => {
  const operator = new Operator();
  const [a, other] = [new Key("account"), operator.account()];
  const from = (about: string, name: string, local: string): Json => ({
    type: "service",
    account: operator.system.public,
    subject: `$SYS.REQ.ACCOUNT.${about}.${name}`,
    local_subject: local,
  });
  const imports = [
    from(a.public, "CONNZ", "my.connz"),
    from(a.public, "STATZ", "my.statz"),
    from(a.public, "CONNZ", "$SYS.REQ.ACCOUNT.PING.CONNZ"),
    from(a.public, "SUBSZ", "refused.subsz"),
    from(other.public, "CONNZ", "refused.other"),
    from("*", "CONNZ", "refused.any.*"),
  ];
  operator.preload.set(a.public, operator.token(a, { imports }));
  const { server } = await operator.start(t);
  const peer = await user(t, server, a);
  await user(t, server, other);
  assert.equal(JSON.parse(await request(peer, "my.connz")).data.num_connections, 1);
  assert.equal(JSON.parse(await request(peer, "my.statz")).data.account_statz[0].acc, a.public);
  for (const subject of ["refused.subsz", "refused.other", `refused.any.${other.public}`])
    assert.match(await request(peer, subject), /^NATS\/1.0 503/, subject);

  peer.send("SUB once 1\r\nPUB $SYS.REQ.ACCOUNT.PING.CONNZ once 0\r\n\r\n");
  await request(peer, "my.connz");
  assert.equal(peer.received.split("MSG once ").length - 1, 1);
});
