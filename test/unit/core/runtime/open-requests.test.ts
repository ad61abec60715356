/** Whatever ends open requests does so a few at a time, also where their subjects are long. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { defineAccounts, emptySpec, type Link, utf8ToLatin1 } from "../../../../src/core/index.ts";
import {
  type RequesterId,
  type Claim,
  Requesters,
} from "../../../../src/core/model/requests/requesters.ts";
import { LinkedQueue } from "../../../../src/core/contract/linked-queue.ts";
import { TrackedReplies } from "../../../../src/core/model/requests/tracked-replies.ts";
import { CacheBudget } from "../../../../src/core/subject/cache-budget.ts";
import { RemovedWildcards } from "../../../../src/core/sharing/removed-wildcards.ts";
import { PLACE, Rig } from "../rig.ts";
import { slowTest } from "../../../support/slow.ts";

function login(rig: Rig, user: string, text: string): Link {
  const link = rig.engine.open("client", PLACE, rig.now);
  rig.send(link, `CONNECT {"user":"${user}","verbose":false}\r\n${text}`);
  return link;
}

const asks = (count: number, subject = "s"): string =>
  `SUB box.* 1\r\n${Array.from({ length: count }, (_, i) => `PUB ${subject} box.${i} 0\r\n\r\n`).join("")}`;

slowTest("a turn compares few long replies with lost wildcards", (t) => {
  const rig = new Rig();
  const { engine } = rig;
  const imports = [{ kind: "service", account: "S", subject: "s", to: "s", share: false }] as const;
  defineAccounts(engine, [emptySpec("S"), { ...emptySpec("$G"), imports }]);
  engine.subscribeInternal(engine.account("S"), utf8ToLatin1("s"), "", () => {});
  const [long, requester] = ["x".repeat(3800), rig.client()];
  for (let i = 0; i < 1000; i++) rig.send(requester, `PUB s ${long}.${i} 0\r\n\r\n`);
  const other = rig.client();
  for (let i = 0; i < 8; i++) rig.send(other, `SUB ${long}.*.z${i} 1\r\nUNSUB 1\r\n`);
  const { mock } = t.mock.method(RemovedWildcards.prototype, "concerns");
  engine.advance((rig.now += 250));
  assert.ok(mock.callCount() > 0 && mock.callCount() < 64, `${mock.callCount()} replies`);
});

slowTest("a responder that leaves gives up its open requests in turns", () => {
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
  assert.ok(caches.requestBytes > 0);
  rig.takeTurns();
  assert.equal(caches.requestBytes, 0);
});

slowTest("permissions to answer many importers do not crowd out those to answer one", () => {
  const rules = { allow: null, deny: [">"] };
  const responses = { max: 1, expires: 120_000 };
  const permissions = { publish: rules, subscribe: { allow: null, deny: [] }, responses };
  const names = Array.from({ length: 150 }, (_, i) => `I${i}`);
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
  const service = login(rig, "S", "SUB s 1\r\n");
  const honest = login(rig, "I0", asks(10));
  const replies = rig.textOf(service.id).match(/_R_\S+/g) ?? [];
  for (const name of names.slice(1)) login(rig, name, asks(60));
  assert.ok(rig.log.some((line) => line.includes("reached max_cache_size")));
  for (const reply of replies) rig.send(service, `PUB ${reply} 2\r\nok\r\n`);
  assert.equal(rig.textOf(honest.id).match(/\r\nok\r\n/g)?.length, 10);
});

for (const account of ["X", "E"])
  test(`subscribers in ${account} that never reply do not evict X's requests through an import`, () => {
    const rules = { allow: null, deny: [] };
    const permissions = {
      publish: rules,
      subscribe: rules,
      responses: { max: 1, expires: 120_000 },
    };
    const askers = Array.from({ length: 20 }, (_, i) => `a${i}`);
    const users = Object.fromEntries([...askers, "talker"].map((name) => [name, { account: "X" }]));
    const rig = new Rig(
      { maxCacheSize: 4 * 1024 * 1024 },
      {},
      { ...users, silent: { account, permissions } },
    );
    const { engine } = rig;
    const service = { kind: "service", account: "S", subject: "s", to: "s", share: false } as const;
    const stream = {
      kind: "stream",
      account: "X",
      subject: "news",
      to: "news",
      allowTrace: false,
    } as const;
    defineAccounts(engine, [
      emptySpec("S"),
      { ...emptySpec("X"), imports: [service] },
      { ...emptySpec("E"), imports: [stream] },
    ]);
    engine.subscribeInternal(engine.account("S"), utf8ToLatin1("s"), "", () => {});
    for (let i = 0; i < 50; i++) login(rig, "silent", "SUB news 1\r\n");
    login(rig, "talker", asks(1, "news"));
    if (account === "E")
      assert.ok(engine.account("X").caches.requestBytes < 1000, "one copy counts in X");
    for (const name of askers) login(rig, name, asks(100));
    login(rig, "talker", asks(300, "news"));
    assert.ok(rig.log.some((line) => line.includes("reached max_cache_size")));
    assert.equal(engine.account("S").responses?.size, 2000);
  });

test("response permissions expire even if the sender's account is over its share", () => {
  const budget = new CacheBudget(
    () => 1024 * 1024,
    () => {},
    () => now,
  );
  let now = 1;
  const share = budget.share("X");
  const [replies, from] = [new TrackedReplies(budget.share("S")), { user: "", share }];
  for (let i = 0; i < 500; i++) replies.add(utf8ToLatin1(`burst.${i}`), from, now, 1000);
  assert.ok(!share.hasFewRequests);
  for (let i = 0; i < 500; i++) replies.add(utf8ToLatin1(`later.${i}`), from, (now += 2000), 1500);
  assert.ok(share.requestBytes < 1000, `${share.requestBytes} bytes`);
});

test("both kinds of open request count towards a user's share", () => {
  const rules = { allow: null, deny: [] };
  const permissions = { publish: rules, subscribe: rules, responses: { max: 1, expires: 120_000 } };
  const inX = { account: "X" };
  const users = { honest: inX, a: inX, b: inX, silent: { ...inX, permissions } };
  const rig = new Rig({ maxCacheSize: 4 * 1024 * 1024 }, {}, users);
  const { engine } = rig;
  const imports = [{ kind: "service", account: "S", subject: "s", to: "s", share: false }] as const;
  defineAccounts(engine, [emptySpec("S"), { ...emptySpec("X"), imports }]);
  const replies: string[] = [];
  engine.subscribeInternal(engine.account("S"), utf8ToLatin1("s"), "", ({ reply }) => {
    replies.push(reply);
  });
  login(rig, "silent", "SUB news 1\r\n");
  // Less than each of the others has in all, and more than either has of one kind.
  login(rig, "honest", asks(800));
  for (const name of ["a", "b"])
    for (const [count, subject] of [
      [700, "s"],
      [950, "news"],
    ] as const)
      login(rig, name, asks(count, subject).replaceAll(" box.", ` ${name}${subject}.`));
  assert.ok(rig.log.some((line) => line.includes("reached max_cache_size")));
  const { responses } = engine.account("S");
  assert.equal(replies.slice(0, 800).filter((reply) => responses?.awaits(reply)).length, 800);
});

for (const [flooder, honest] of [
  ["E", "M"],
  ["M", "E"],
] as const)
  test(`many users in ${flooder} do not evict the requests of ${honest} at a shared exporter`, () => {
    const rules = { allow: null, deny: [">"] };
    const permissions = {
      publish: rules,
      subscribe: { allow: null, deny: [] },
      responses: { max: 1, expires: 120_000 },
    };
    const crowd = Array.from({ length: 100 }, (_, i) => `f${i}`);
    const users = Object.fromEntries(crowd.map((name) => [name, { account: flooder }]));
    const more = {
      honest: { account: honest },
      E: { account: "E", permissions },
      S: { account: "S" },
    };
    const rig = new Rig({ maxCacheSize: 4 * 1024 * 1024 }, {}, { ...users, ...more });
    const asking = (name: string, account: string) => ({
      ...emptySpec(name),
      imports: [{ kind: "service", account, subject: "s", to: "ask", share: false }] as const,
    });
    defineAccounts(rig.engine, [emptySpec("S"), asking("E", "S"), asking("M", "E")]);
    // The second listener of E holds copies in its own account.
    const [, inE, inS] = ["E", "E", "S"].map((user) => login(rig, user, "SUB s 1\r\n"));
    const service = (honest === "M" ? inE : inS) as Link;
    const asker = login(rig, "honest", asks(200, "ask"));
    const replies = rig.textOf(service.id).match(/_R_\S+/g) ?? [];
    for (const name of crowd) login(rig, name, asks(60, "ask"));
    assert.ok(rig.log.some((line) => line.includes('"E" reached max_cache_size')));
    for (const reply of replies) rig.send(service, `PUB ${reply} 2\r\nok\r\n`);
    assert.equal(rig.textOf(asker.id).match(/\r\nok\r\n/g)?.length, 200);
  });

test("expired response permissions are evicted before requests through an import", () => {
  const rules = { allow: null, deny: [] };
  const permissions = { publish: rules, subscribe: rules, responses: { max: 1, expires: 1000 } };
  const names = Array.from({ length: 50 }, (_, i) => `u${i}`);
  const users = Object.fromEntries(names.map((name) => [name, { account: "X" }]));
  const rig = new Rig(
    { maxCacheSize: 4 * 1024 * 1024 },
    {},
    { ...users, silent: { account: "X", permissions } },
  );
  const { engine } = rig;
  const imports = [{ kind: "service", account: "S", subject: "s", to: "s", share: false }] as const;
  defineAccounts(engine, [emptySpec("S"), { ...emptySpec("X"), imports }]);
  engine.subscribeInternal(engine.account("S"), utf8ToLatin1("s"), "", () => {});
  login(rig, "silent", "SUB news 1\r\n");
  for (const name of names) login(rig, name, asks(85, "news").replaceAll(" box.", ` ${name}.`));
  rig.now += 2000;
  login(rig, "u0", asks(1500));
  assert.equal(engine.account("S").responses?.size, 1500);
});

test("one account's many connections do not evict the requests of another's light users", () => {
  const requesters = new Requesters<string>();
  const claims = new Map<string, Claim<string>>();
  const add = (asker: RequesterId, name: string): unknown =>
    claims.set(name, requesters.add(asker, name, 500));
  const heavy = { account: "E", user: "heavy" };
  for (let i = 0; i < 1200; i++) add({ account: "M", user: "m" }, `m${i}`);
  for (let i = 0; i < 40; i++) add(heavy, `heavy${i}`);
  add({ account: "E", user: "light" }, "light");
  const left = (name: string): number =>
    [...claims.keys()].filter((key) => key.startsWith(name)).length;
  // Until both accounts have given way.
  while (left("heavy") > 10) {
    requesters.makeRoom((name) => {
      requesters.remove(claims.get(name) as Claim<string>);
      claims.delete(name);
    });
    if (left("m") > 41) assert.equal(left("heavy"), 40);
  }
  assert.equal(left("light"), 1);
});

test("expired requests of other accounts are evicted before open ones", () => {
  let now = 1;
  const budget = new CacheBudget(
    () => 4 * 1024 * 1024,
    () => {},
    () => now,
  );
  const fill = (account: string, count: number): TrackedReplies => {
    const [replies, from] = [new TrackedReplies(budget.share(account)), { user: "" }];
    for (let i = 0; i < count; i++) replies.add(utf8ToLatin1(`box.${i}`), from, now, 1000);
    return replies;
  };
  for (let i = 0; i < 32; i++) fill(`idle${i}`, 280);
  now += 2000;
  assert.equal(fill("live", 2000).size, 2000);
});

test("eviction reduces the largest account only to the level of the others", () => {
  const requesters = new Requesters<number>();
  const claims: Claim<number>[] = [];
  const add = (asker: RequesterId, count: number): void => {
    for (let i = 0; i < count; i++) claims.push(requesters.add(asker, claims.length, 500));
  };
  add({ account: "first", user: "heavy" }, 40);
  for (let i = 0; i < 4000; i++) add({ account: `other${i % 200}`, user: `u${i}` }, 1);
  const giveUp = (at: number): void => requesters.remove(claims[at] as Claim<number>);
  let left = 40;
  for (let step = 0; step < 8; step++)
    requesters.makeRoom((at) => {
      if (at < 40) left--;
      giveUp(at);
    });
  assert.ok(left >= 10 && left <= 14, `${left} are left`);
});

test("a queue is not scanned before its first entry expires", (t) => {
  const budget = new CacheBudget(
    () => 64 * 1024 * 1024,
    () => {},
    () => 50,
  );
  const share = budget.share("A");
  for (let lifetime = 100; lifetime < 400; lifetime++)
    new TrackedReplies(share).add(utf8ToLatin1("box"), { user: "" }, 1, lifetime);
  const { mock } = t.mock.getter(LinkedQueue.prototype, "oldest");
  assert.deepEqual([share.dropExpired(), mock.callCount()], [false, 0]);
});

test("each account's charge for a shared reply expires separately, and the reply ends with the last", () => {
  let now = 1;
  const budget = new CacheBudget(
    () => 64 * 1024 * 1024,
    () => {},
    () => now,
  );
  const replies = new TrackedReplies(budget.share("E"));
  for (const account of ["E", "E", "M", "M", "Y"]) {
    // Another request came between: it is no further copy.
    const from = { account, user: "", share: budget.share(account) };
    for (const reply of ["box", "other"]) replies.add(utf8ToLatin1(reply), from, now, 1000);
    now += 100;
  }
  now = 1350;
  for (const account of ["E", "M"]) {
    const share = budget.share(account);
    assert.deepEqual([share.dropExpired(), share.used, replies.size], [true, 0, 2]);
  }
  now = 2000;
  assert.deepEqual([budget.share("Y").dropExpired(), budget.used, replies.size], [true, 0, 0]);
});

slowTest("a lower max_cache_size ends open requests in steps, also while new ones come", () => {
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
  const [held, limit] = [caches.requestBytes, 1024 * 1024];
  assert.ok(held > 8 * limit, `${held} bytes`);
  engine.options.maxCacheSize = limit;
  const sinking = caches.follow();
  for (let isDone = false; !isDone;) {
    const before = caches.requestBytes;
    ask();
    isDone = sinking.next().done === true;
    assert.ok(
      before - caches.requestBytes < held / 16,
      `${before - caches.requestBytes} bytes in one step`,
    );
  }
  assert.equal(caches.room, limit);
  assert.ok(
    caches.requestBytes > 0 && caches.requestBytes <= limit / 2,
    `${caches.requestBytes} bytes`,
  );
});
