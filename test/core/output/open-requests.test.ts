/** Whatever ends open requests does so a few at a time, also where their subjects are long. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { defineAccounts, emptySpec, type Link, utf8ToLatin1 } from "../../../src/core/index.ts";
import { LostWildcards } from "../../../src/core/sharing/lost-wildcards.ts";
import { PLACE, Rig } from "../rig.ts";

test("a turn compares few long replies with lost wildcards", (t) => {
  const rig = new Rig();
  const { engine } = rig;
  const imports = [{ kind: "service", account: "S", subject: "s", to: "s", share: false }] as const;
  defineAccounts(engine, [emptySpec("S"), { ...emptySpec("$G"), imports }]);
  engine.subscribeInternal(engine.account("S"), utf8ToLatin1("s"), "", () => {});
  const [long, requester] = ["x".repeat(3800), rig.client()];
  for (let i = 0; i < 1000; i++) rig.send(requester, `PUB s ${long}.${i} 0\r\n\r\n`);
  const other = rig.client();
  for (let i = 0; i < 8; i++) rig.send(other, `SUB ${long}.*.z${i} 1\r\nUNSUB 1\r\n`);
  const { mock } = t.mock.method(LostWildcards.prototype, "concerns");
  engine.advance((rig.now += 250));
  assert.ok(mock.callCount() > 0 && mock.callCount() < 64, `${mock.callCount()} replies`);
});

test("a responder that leaves gives up its open requests in turns", () => {
  const rules = { allow: null, deny: [] };
  const permissions = { publish: rules, subscribe: rules, responses: { max: 1, expires: 120_000 } };
  const users = { service: { account: "A", permissions }, asking: { account: "A" } };
  const rig = new Rig({}, {}, users);
  const service = rig.engine.open("client", PLACE, rig.now);
  rig.send(service, 'CONNECT {"user":"service"}\r\nSUB s 1\r\n');
  const asking = rig.engine.open("client", PLACE, rig.now);
  rig.send(asking, 'CONNECT {"user":"asking"}\r\n');
  for (let i = 0; i < 20_000; i++) rig.send(asking, `PUB s box.${i} 0\r\n\r\n`);
  const { caches } = service.account;
  rig.engine.closed(service.id, "Client Closed", rig.now);
  assert.ok(caches.owed > 0);
  rig.takeTurns();
  assert.equal(caches.owed, 0);
});

test("a permission to answer counts where the request was made, so many importers do not crowd out one", () => {
  const rules = { allow: [], deny: [] };
  const responses = { max: 1, expires: 120_000 };
  const permissions = { publish: rules, subscribe: { allow: null, deny: [] }, responses };
  const names = Array.from({ length: 60 }, (_, i) => `I${i}`);
  const users = Object.fromEntries(names.map((account) => [account, { account }]));
  const rig = new Rig(
    { maxCacheSize: 4 * 1024 * 1024 },
    {},
    { ...users, S: { account: "S", permissions } },
  );
  const imports = [{ kind: "service", account: "S", subject: "s", to: "s", share: false }] as const;
  defineAccounts(rig.engine, [
    emptySpec("S"),
    ...names.map((name) => ({ ...emptySpec(name), imports })),
  ]);
  const login = (user: string, text: string): Link => {
    const link = rig.engine.open("client", PLACE, rig.now);
    rig.send(link, `CONNECT {"user":"${user}","verbose":false}\r\n${text}`);
    return link;
  };
  const asks = (count: number): string =>
    `SUB box.* 1\r\n${Array.from({ length: count }, (_, i) => `PUB s box.${i} 0\r\n\r\n`).join("")}`;
  const service = login("S", "SUB s 1\r\n");
  const honest = login("I0", asks(10));
  const replies = rig.textOf(service.id).match(/_R_\S+/g) ?? [];
  for (const name of names.slice(1)) login(name, asks(200));
  assert.ok(rig.log.some((line) => line.includes("reached max_cache_size")));
  for (const reply of replies) rig.send(service, `PUB ${reply} 2\r\nok\r\n`);
  assert.equal(rig.textOf(honest.id).match(/\r\nok\r\n/g)?.length, 10);
});

test("a lower max_cache_size ends open requests in steps, also while new ones come", () => {
  const rig = new Rig();
  const { engine } = rig;
  const imports = [{ kind: "service", account: "S", subject: "s", to: "s", share: false }] as const;
  defineAccounts(engine, [emptySpec("S"), { ...emptySpec("$G"), imports }]);
  engine.subscribeInternal(engine.account("S"), utf8ToLatin1("s"), "", () => {});
  const requester = rig.client();
  let sent = 0;
  const ask = (): void => rig.send(requester, `PUB s box.${sent++} 0\r\n\r\n`);
  for (let i = 0; i < 20_000; i++) ask();
  const { caches } = engine.accounts;
  const [held, limit] = [caches.owed, 1024 * 1024];
  assert.ok(held > 8 * limit, `${held} bytes`);
  engine.options.maxCacheSize = limit;
  const sinking = caches.follow();
  for (let isDone = false; !isDone;) {
    const before = caches.owed;
    ask();
    isDone = sinking.next().done === true;
    assert.ok(before - caches.owed < held / 16, `${before - caches.owed} bytes in one step`);
  }
  assert.equal(caches.room, limit);
  assert.ok(caches.owed > 0 && caches.owed <= limit / 2, `${caches.owed} bytes`);
});
