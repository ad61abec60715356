/** When memory for pending requests is short, the largest requester loses its own first. */
import assert from "node:assert/strict";
import {
  defineAccounts,
  emptySpec,
  finish,
  type Link,
  utf8ToLatin1,
} from "../../../../src/core/index.ts";
import { type EvictableCache, CacheBudget } from "../../../../src/core/subject/cache-budget.ts";
import { TrackedReplies } from "../../../../src/core/model/requests/tracked-replies.ts";
import { type RequesterId, Requesters } from "../../../../src/core/model/requests/requesters.ts";
import { awaitedOf } from "../../../../src/core/sharing/responses.ts";
import { PLACE, Rig } from "../rig.ts";
import { Random } from "../../../../src/testing/simulator/random.ts";
import { slowTest } from "../../../support/slow.ts";
import { FIRST_SEED } from "../../../support/seeds.ts";
import { IMPORT, requester, REQUESTERS } from "./request-fixtures.ts";

slowTest("requests that are answered under allow_responses push out none that is open", () => {
  const rules = { allow: null, deny: [] };
  const permissions = { publish: rules, subscribe: rules, responses: { max: 1, expires: 120_000 } };
  const users = { service: { account: "A", permissions }, asking: { account: "A" } };
  const rig = new Rig({ maxCacheSize: 200_000 }, {}, users);
  const [service, asking] = ["service", "asking"].map((user) => {
    const link = rig.engine.open("client", PLACE, rig.now);
    rig.send(link, `CONNECT {"user":"${user}"}\r\nSUB ${user} 1\r\n`);
    return link;
  }) as [Link, Link];
  rig.send(asking, "PUB service asking 0\r\n\r\n");
  for (let i = 0; i < 1000; i++) {
    rig.send(asking, `PUB service quick.${i} 0\r\n\r\n`);
    rig.send(service, `PUB quick.${i} 0\r\n\r\n`);
  }
  rig.send(service, "PUB asking 4\r\nslow\r\n");
  assert.match(rig.textOf(asking.id), /slow/);
});

slowTest(
  "a requester that comes and goes beside thousands leaves no trail of deleted entries",
  (t) => {
    const requesters = new Requesters<number>();
    for (let i = 0; i < 5000; i++) requesters.add({ user: "", isGone: true }, i, 1);
    const { mock } = t.mock.method(Map.prototype, "delete");
    for (let i = 0; i < 5000; i++) requesters.remove(requesters.add(requester(0), i, 1));
    assert.equal(mock.callCount(), 0);
    // Those that do not come back go in the end.
    for (let i = 0; i < 6000; i++) requesters.remove(requesters.add({ user: "once" }, i, 1));
    assert.ok(mock.callCount() >= 5000);
  },
);

slowTest("requests that have expired under allow_responses make room for new ones", () => {
  const rules = { allow: null, deny: [] };
  const permissions = { publish: rules, subscribe: rules, responses: { max: 1, expires: 50 } };
  const users = { service: { account: "A", permissions }, asking: { account: "A" } };
  const rig = new Rig({}, {}, users);
  const [service, asking] = [0, 1].map(() => rig.engine.open("client", PLACE, rig.now)) as [
    Link,
    Link,
  ];
  rig.send(service, 'CONNECT {"user":"service"}\r\nSUB service 1\r\n');
  rig.send(asking, 'CONNECT {"user":"asking"}\r\n');
  for (let i = 0; i < 1000; i++, rig.now++) rig.send(asking, `PUB service box.${i} 0\r\n\r\n`);
  assert.equal(service.replies?.size, 51);
});

slowTest("expired requests at any responder are evicted before an open one, for any cache", () => {
  let now = 0;
  const share = new CacheBudget(
    () => 1_000_000,
    () => {},
    () => now,
  ).share("A");
  const slow = new TrackedReplies(share);
  slow.add(utf8ToLatin1("slow"), requester(0), now, 120_000);
  for (let turn = 0; turn < 50; turn++, now += 200) {
    const quiet = new TrackedReplies(share);
    for (let i = 0; i < 200; i++) quiet.add(utf8ToLatin1(`${i}`), requester(0), now, 50 + turn);
  }
  assert.ok(share.evictions > 0 && share.used <= 500_000);
  // No request has come since the last ones expired.
  while (share.used > slow.weight) share.evict(true);
  assert.equal(slow.size, 1);
});

slowTest("removing a wildcard does not scan all open requests, even if they are few", () => {
  const rig = new Rig();
  const { engine } = rig;
  defineAccounts(engine, [emptySpec("S"), { ...emptySpec("$G"), imports: [IMPORT] }]);
  engine.subscribeInternal(engine.account("S"), utf8ToLatin1("svc"), "", () => {});
  const requests = Array.from({ length: 50 }, (_, i) => `PUB ask box.${i} 0\r\n\r\n`);
  const requester = rig.client(`SUB box.* 1\r\n${requests.join("")}`);
  const before = engine.global.sublist.matches;
  rig.client("SUB * 1\r\nUNSUB 1\r\n".repeat(1000));
  const looks = engine.global.sublist.matches - before;
  assert.ok(looks <= 100, `${looks} look-ups`);
  rig.send(requester, "UNSUB 1\r\n");
  engine.advance((rig.now += 1000));
  assert.equal(awaitedOf(engine.global).size, 0);
});

for (const order of ["fh", "hf", "fhf", "hfh"])
  slowTest(
    `a flooder that reuses another requester's reply subject does not get it evicted (${order})`,
    () => {
      const budget = new CacheBudget(
        () => 1_000_000,
        () => {},
      );
      const replies = new TrackedReplies(budget.share("A"));
      const [honest, flooder] = [utf8ToLatin1("honest"), { user: "other" }];
      for (const who of order.split(""))
        replies.add(honest, who === "f" ? flooder : requester(0), 0);
      for (let i = 0; i < 5000; i++) replies.add(utf8ToLatin1(`flood.${i}`), flooder, 0);
      assert.ok(replies.size < 5000);
      assert.equal(replies.get(honest)?.claim.by.id, requester(0));
    },
  );

slowTest("all memory charged for replies is released, in any order of reuse", () => {
  const random = new Random(FIRST_SEED);
  let now = 0;
  const budget = new CacheBudget(
    () => 40_000,
    () => {},
    () => now,
  );
  const all = [0, 1, 2].map(() => new TrackedReplies(budget.share("A")));
  for (; now < 20_000; now++) {
    const [replies, reply] = [random.pick(all), utf8ToLatin1(`r${Math.floor(random.next() * 20)}`)];
    if (random.chance(0.002)) finish(replies.clear());
    else if (random.chance(0.1)) replies.delete(reply);
    else replies.add(reply, random.pick(REQUESTERS.slice(0, 5)), now, random.pick([-1, 30, 500]));
    assert.equal(
      budget.used,
      all.reduce((sum, { weight }) => sum + weight, 0),
    );
  }
  assert.ok(budget.share("A").evictions > 0);
  for (const replies of all) finish(replies.clear());
  assert.equal(budget.used, 0);
});

slowTest(
  "copies at subscribers that never reply are evicted before a requester's one slow request",
  () => {
    const share = new CacheBudget(
      () => 4_000_000,
      () => {},
    ).share("A");
    const slow = new TrackedReplies(share);
    slow.add(utf8ToLatin1("slow"), requester(0), 0);
    // Others keep the slow service busy.
    for (let i = 0; i < 600; i++) slow.add(utf8ToLatin1(`other.${i}`), { user: `${i}` }, 0);
    const listeners = Array.from({ length: 100 }, () => new TrackedReplies(share));
    for (let i = 0; i < 300; i++)
      for (const one of listeners) one.add(utf8ToLatin1(`${i}`), requester(0), 0);
    assert.ok(share.evictions > 0 && share.used <= 2_000_000);
    assert.equal(slow.size, 601);
  },
);

slowTest("a request that is delivered in later slices is still charged to its sender", () => {
  const rules = { allow: null, deny: [] };
  const permissions = { publish: rules, subscribe: rules, responses: { max: 1, expires: 120_000 } };
  const users = { service: { account: "A", permissions }, asking: { account: "A" } };
  const rig = new Rig({}, {}, users);
  const join = (user: string, text: string): Link => {
    const link = rig.engine.open("client", PLACE, rig.now);
    rig.send(link, `CONNECT {"user":"${user}","verbose":false}\r\n${text}`);
    return link;
  };
  join("asking", Array.from({ length: 6000 }, (_, i) => `SUB service ${i}\r\n`).join(""));
  const service = join("service", "SUB service 1\r\n");
  const asking = join("asking", "PUB service box 0\r\n\r\n");
  rig.takeTurns();
  assert.equal(service.replies?.get(utf8ToLatin1("box"))?.claim.by.id, asking.requester);
  assert.notEqual(asking.requester, null);
});

slowTest("eviction starts with the largest holder, whatever the order of arrival", () => {
  const replies = new TrackedReplies(
    new CacheBudget(
      () => 8_000_000,
      () => {},
    ).share("A"),
  );
  const ask = (reply: string, from: RequesterId): void => replies.add(utf8ToLatin1(reply), from, 0);
  for (let i = 0; i < 600; i++) ask(`honest.${i}`, requester(0));
  for (let i = 0; i < 10; i++) ask(`idle.${i}`, { user: `idle ${i}` });
  const flooders = Array.from({ length: 8 }, (_, i) => ({ user: `flooder ${i}` }));
  for (let i = 0; i < 2000; i++) for (const one of flooders) ask(`${one.user}.${i}`, one);
  assert.ok(replies.size < 10_000 && replies.get(utf8ToLatin1("honest.0")) !== undefined);
});

for (const wildcards of [1, 100])
  slowTest(
    `removing ${wildcards} unrelated wildcards cancels no request whose sender has not subscribed yet`,
    () => {
      const rig = new Rig();
      const { engine } = rig;
      defineAccounts(engine, [emptySpec("S"), { ...emptySpec("$G"), imports: [IMPORT] }]);
      engine.subscribeInternal(engine.account("S"), utf8ToLatin1("svc"), "", () => {});
      rig.client("PUB ask mine 0\r\n\r\n");
      const others = Array.from({ length: wildcards }, (_, i) =>
        rig.client(`SUB box${i}.* 1\r\nPUB ask box${i}.x 0\r\n\r\n`),
      );
      // So many that a round takes turns.
      for (let i = 0; i < 1000; i++) rig.send(others[0] as Link, `PUB ask box0.${i} 0\r\n\r\n`);
      for (const [i, link] of others.entries()) {
        if (i % 2 === 0) rig.send(link, "UNSUB 1\r\n");
        else engine.closed(link.id, "Client Closed", rig.now);
      }
      for (let i = 0; i < 20; i++) engine.advance((rig.now += 250));
      assert.equal(awaitedOf(engine.global).size, 1, "those of the others are given up");
      assert.equal(awaitedOf(engine.global).on(utf8ToLatin1("mine")).length, 1);
    },
  );

slowTest(
  "a user's hundreds of subscribers are evicted before a service that holds more than each of them",
  () => {
    const rules = { allow: null, deny: [] };
    const permissions = {
      publish: rules,
      subscribe: rules,
      responses: { max: 1, expires: 120_000 },
    };
    const answering = { account: "A", permissions };
    const users = { service: answering, listening: answering, asking: { account: "A" } };
    const rig = new Rig({ maxCacheSize: 2_000_000 }, {}, users);
    const join = (user: string, text: string): Link => {
      const link = rig.engine.open("client", PLACE, rig.now);
      rig.send(link, `CONNECT {"user":"${user}","verbose":false}\r\n${text}`);
      return link;
    };
    const service = join("service", "SUB service 1\r\n");
    for (let i = 0; i < 200; i++) join("listening", "SUB service 1\r\nUNSUB 1 49\r\n");
    const asking = join("asking", "");
    for (let i = 0; i < 100; i++) rig.send(asking, `PUB service box.${i} 0\r\n\r\n`);
    for (let i = 0; i < 200; i++) join("listening", "SUB service 1\r\nUNSUB 1 49\r\n");
    for (let i = 100; i < 200; i++) rig.send(asking, `PUB service box.${i} 0\r\n\r\n`);
    assert.ok(service.account.caches.evictions > 0);
    assert.equal(service.replies?.size, 200);
  },
);

for (const spread of ["its account", "other accounts"])
  slowTest(`cache entries are evicted before open requests, spread over ${spread}`, () => {
    const budget = new CacheBudget(
      () => 8_000_000,
      () => {},
    );
    const replies = new TrackedReplies(budget.share("A"));
    for (let i = 0; i < 2000; i++) replies.add(utf8ToLatin1(`${i}`), requester(0), 0);
    const caches = Array.from({ length: 100 }, (_, i) => {
      const cache = {
        weight: 0,
        youngWeight: 0,
        age(): number {
          const { weight } = cache;
          cache.weight = 0;
          return weight;
        },
      } satisfies EvictableCache;
      return { cache, share: budget.share(spread === "its account" ? "A" : `${i}`) };
    });
    for (let round = 0; round < 300; round++)
      for (const { cache, share } of caches) {
        cache.weight += 1000;
        share.grew(cache, 1000);
      }
    assert.ok(budget.used <= budget.limit);
    assert.deepEqual([replies.size, budget.requestBytes], [2000, replies.weight]);
  });
