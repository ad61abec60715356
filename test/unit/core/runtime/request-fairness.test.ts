/** The cost of a client's operation does not grow with the pending requests of others. */
import assert from "node:assert/strict";
import { defineAccounts, emptySpec, finish, utf8ToLatin1 } from "../../../../src/core/index.ts";
import { CacheBudget } from "../../../../src/core/subject/cache-budget.ts";
import { requesterOf } from "../../../../src/core/model/link/link.ts";
import { TrackedReplies } from "../../../../src/core/model/requests/tracked-replies.ts";
import { type RequesterId } from "../../../../src/core/model/requests/requesters.ts";
import { awaitedOf } from "../../../../src/core/sharing/responses.ts";
import { PLACE, Rig } from "../rig.ts";
import { countWork } from "../../../../src/testing/index.ts";
import { slowTest } from "../../../support/slow.ts";
import { IMPORT, requester, unanswered } from "./request-fixtures.ts";

slowTest("the end of a wildcard subscription looks at a bounded number of awaited replies", () => {
  const rig = new Rig();
  const { engine } = rig;
  defineAccounts(engine, [emptySpec("S"), { ...emptySpec("$G"), imports: [IMPORT] }]);
  engine.subscribeInternal(engine.account("S"), utf8ToLatin1("svc"), "", () => {});
  const requester = rig.client("SUB box.* 1\r\n");
  const { sublist } = engine.global;
  const awaited = awaitedOf(engine.global);
  for (let i = 0; i < 5000; i++) rig.send(requester, `PUB ask box.${i} 0\r\n\r\n`);
  assert.equal(awaited.size, 5000);
  const other = rig.client();
  const before = sublist.matches;
  rig.send(other, "SUB x.* 1\r\nUNSUB 1\r\n");
  assert.ok(sublist.matches - before < 100, `${sublist.matches - before} look-ups`);
  rig.send(requester, "UNSUB 1\r\n");
  for (let i = 0; i < 100 && awaited.size > 0; i++) engine.advance((rig.now += 10));
  assert.equal(awaited.size, 0, "what nobody listens on any more is given up");
  assert.equal(engine.account("S").responses?.size, 0);
});

slowTest(
  "the largest requester loses its oldest request, and a small requester keeps its own",
  () => {
    const budget = new CacheBudget(
      () => 4 * 1024 * 1024,
      () => {},
    );
    const replies = new TrackedReplies(budget.share("A"));
    replies.add(utf8ToLatin1("honest"), requester(1), 0);
    for (let i = 0; i < 100_000; i++)
      replies.add(utf8ToLatin1(`flood.${i}`), requester(2 + (i % 3)), 0);
    assert.ok(replies.size > 1000 && budget.used <= 2 * 1024 * 1024);
    assert.equal(replies.weight, budget.used);
    assert.equal(replies.get(utf8ToLatin1("honest"))?.claim.by.id, requester(1));
    assert.ok(replies.get(utf8ToLatin1("flood.99999")) !== undefined);
    for (let i = 0; i < 100_000; i++) replies.delete(utf8ToLatin1(`flood.${i}`));
    assert.equal(replies.size, 1);
    finish(replies.clear());
    assert.equal(budget.used, 0);
  },
);

slowTest("eviction work grows with the number of requesters, not of evicted requests", (t) => {
  const budget = new CacheBudget(
    () => 4 * 1024 * 1024,
    () => {},
  );
  const replies = new TrackedReplies(budget.share("A"));
  for (let i = 0; i < 500; i++) replies.add(utf8ToLatin1(`one.${i}`), requester(i), 0);
  const values = t.mock.method(Map.prototype, "values");
  for (let i = 0; i < 50_000; i++) replies.add(utf8ToLatin1(`flood.${i}`), requester(500), 0);
  const rounds = values.mock.callCount();
  assert.ok(rounds > 0 && rounds < 1000, `${rounds} rounds`);
  assert.ok(replies.size < 10_000);
  assert.equal(replies.get(utf8ToLatin1("one.0"))?.claim.by.id, requester(0));
});

slowTest("open requests have a limit, and a flood evicts none of a small requester", () => {
  const rig = new Rig({ maxCacheSize: 4 * 1024 * 1024 });
  const { engine } = rig;
  defineAccounts(engine, [emptySpec("S"), { ...emptySpec("$G"), imports: [IMPORT] }]);
  const replies: string[] = [];
  engine.subscribeInternal(engine.account("S"), utf8ToLatin1("svc"), "", ({ reply }) => {
    replies.push(reply);
  });
  const honest = rig.client("SUB mine 1\r\nPUB ask mine 0\r\n\r\n");
  const flood = rig.client("SUB box.> 1\r\n");
  for (let i = 0; i < 20_000; i++) rig.send(flood, `PUB ask box.${"x".repeat(500)}.${i} 0\r\n\r\n`);
  assert.ok(engine.accounts.caches.used <= 4 * 1024 * 1024, `${engine.accounts.caches.used} bytes`);
  assert.ok(awaitedOf(engine.global).size > 100);
  const answer = { reply: utf8ToLatin1(""), header: null, source: null, queues: null };
  const subject = utf8ToLatin1(replies[0] ?? "");
  const payload = Buffer.from("ok");
  engine.publish({ ...answer, account: engine.account("S"), subject, payload }, rig.now);
  assert.match(rig.textOf(honest.id), /MSG mine 1 2\r\nok/);
  const [bound] = [...engine.limits.reached];
  assert.deepEqual([bound?.bound, bound?.account], ["max_cache_size", "$G"]);
  assert.equal(rig.log.filter((line) => line.includes("reached max_cache_size")).length, 1);
});

const BOUNDED = 600;

slowTest("however many requests are open, no call gives up more than a few hundred of them", () => {
  const other = (i: number): string => `PUB ask box.${i} 0\r\n\r\n`;
  const same = (): string => "PUB ask box 0\r\n\r\n";
  {
    const { rig, link, most } = unanswered(other, 8 * 1024 * 1024);
    const given = most(10_000, (i) => rig.send(link, other(5000 + i)));
    assert.ok(given > 0 && given < BOUNDED, `${given} for want of room`);
  }
  for (const text of [other, same]) {
    const { rig, most } = unanswered(text);
    const { engine } = rig;
    engine.advance((rig.now += 119_000));
    const given = most(100, () => engine.advance((rig.now += 100)));
    assert.ok(given > 0 && given < BOUNDED, `${given} that expired`);
    assert.equal(engine.account("S").responses?.size, 0);
  }
  for (const text of [other, same]) {
    const { rig, link, most } = unanswered(text);
    const { engine } = rig;
    const given = most(100, (i) => {
      if (i < 2) rig.send(link, `UNSUB ${i + 1}\r\n`);
      else engine.advance((rig.now += 2));
    });
    assert.ok(given > 0 && given < BOUNDED, `${given} that nobody listens for`);
    assert.equal(engine.account("S").responses?.size, 0);
  }
});

slowTest("requests that are answered little by little expire after their last answer", () => {
  const rig = new Rig();
  const { engine } = rig;
  const offer = { subject: "svc", threshold: 1000, latency: null, allowTrace: false } as const;
  const exports = [{ ...offer, responseType: "stream" }] as const;
  defineAccounts(engine, [
    { ...emptySpec("S"), exports },
    { ...emptySpec("$G"), imports: [IMPORT] },
  ]);
  const replies: string[] = [];
  engine.subscribeInternal(engine.account("S"), utf8ToLatin1("svc"), "", ({ reply }) => {
    replies.push(reply);
  });
  rig.client("SUB box.* 1\r\nPUB ask box.1 0\r\n\r\nPUB ask box.2 0\r\n\r\n");
  const answer = { reply: utf8ToLatin1(""), header: null, source: null, queues: null };
  const subject = utf8ToLatin1(replies[0] ?? "");
  const account = engine.account("S");
  engine.advance((rig.now += 900));
  engine.publish({ ...answer, account, subject, payload: Buffer.from("ok") }, rig.now);
  engine.advance((rig.now += 200));
  assert.equal(account.responses?.size, 1, "the one without an answer has expired");
  engine.advance((rig.now += 900));
  assert.equal(account.responses?.size, 0);
});

slowTest(
  "a denied publisher is logged once a subject and minute, and how much was left out",
  () => {
    const rig = new Rig();
    const { engine } = rig;
    const link = rig.client();
    const told = (): string[] => rig.log.filter((line) => line.startsWith("error"));
    const flood = (): void => {
      for (let i = 0; i < 500; i++) rig.send(link, "PUB $GR.a 0\r\n\r\nPUB $GR.b 0\r\n\r\n");
    };
    flood();
    assert.deepEqual(told(), [
      'error Publish Violation - Subject "$GR.a"',
      'error Publish Violation - Subject "$GR.b"',
    ]);
    engine.advance((rig.now += 61_000));
    flood();
    assert.match(told()[2] ?? "", /998 lines/);
    assert.equal(told().length, 5);
  },
);

for (const small of [{ user: "another" }, { user: "u", isGone: true }]) {
  slowTest(
    `many small requesters that ${"isGone" in small ? "have gone" : "are one user"} take nothing from a larger one`,
    () => {
      const replies = new TrackedReplies(
        new CacheBudget(
          () => 1024 * 1024,
          () => {},
        ).share("A"),
      );
      for (let i = 0; i < 100; i++) replies.add(utf8ToLatin1(`honest.${i}`), requester(0), 0);
      for (let i = 0; i < 10_000; i++) replies.add(utf8ToLatin1(`flood.${i}`), { ...small }, 0);
      assert.ok(replies.size < 3000);
      assert.ok(replies.get(utf8ToLatin1("honest.0")) !== undefined);
    },
  );
}

slowTest("wildcards that come and go do not have all open requests looked at each time", () => {
  const { rig } = unanswered((i) => `PUB ask box.${i} 0\r\n\r\n`);
  const { sublist } = rig.engine.global;
  const [other, before] = [rig.client(), sublist.matches];
  for (let round = 0; round < 50; round++) {
    rig.send(other, "SUB x.* 1\r\nUNSUB 1\r\n");
    for (let i = 0; i < 20; i++) rig.engine.advance((rig.now += 2));
  }
  assert.ok(sublist.matches - before < 4 * 5000, `${sublist.matches - before} look-ups`);
});

slowTest(
  "a reply that many requests share is given up once, however often its listener goes",
  () => {
    const { rig, link } = unanswered(() => "PUB ask box 0\r\n\r\n");
    const looks = countWork(() => {
      rig.send(link, "SUB box 1\r\nUNSUB 1\r\n".repeat(100));
      rig.takeTurns();
    });
    assert.ok(looks < 10 * 5000, `${looks} looks`);
    assert.equal(rig.engine.global.caches.requestBytes, 0);
  },
);

for (const crowd of ["accounts", "responders", "users", "links of one user"] as const) {
  slowTest(`hundreds of small ${crowd} do not get an ordinary requester evicted`, () => {
    const budget = new CacheBudget(
      () => 8_000_000,
      () => {},
    );
    const shared = new TrackedReplies(budget.share("A"));
    const holder = (name: string): [TrackedReplies, RequesterId] => {
      const from = { user: crowd === "links of one user" ? "u" : name };
      if (crowd === "responders") return [new TrackedReplies(budget.share("A")), from];
      return [crowd === "accounts" ? new TrackedReplies(budget.share(name)) : shared, from];
    };
    const ask = (name: string, count: number): TrackedReplies => {
      const [replies, from] = holder(name);
      for (let i = 0; i < count; i++) replies.add(utf8ToLatin1(`${name}.${i}`), from, 0);
      return replies;
    };
    for (let i = 0; i < 300; i++) ask(`idle${i}`, 1);
    const honest = ask("honest", 500);
    for (let i = 0; i < 5; i++) ask(`flood${i}`, 20_000);
    assert.ok(honest.get(utf8ToLatin1("honest.0")) !== undefined);
  });
}

slowTest(
  "a flood that is spread over hundreds of responders takes nothing from an honest service",
  () => {
    const share = new CacheBudget(
      () => 8_000_000,
      () => {},
    ).share("A");
    const service = new TrackedReplies(share);
    for (let i = 0; i < 500; i++) service.add(utf8ToLatin1(`honest.${i}`), requester(0), 0);
    const fleet = Array.from({ length: 200 }, () => new TrackedReplies(share));
    const flooder = { user: "other" };
    for (let i = 0; i < 50; i++)
      for (const one of fleet) one.add(utf8ToLatin1(`${i}`.padEnd(3000, "x")), flooder, 0);
    assert.ok(share.evictions > 0);
    assert.equal(service.size, 500);
  },
);

slowTest("thousands of requesters are not all looked at for every few requests", () => {
  const share = new CacheBudget(
    () => 8_000_000,
    () => {},
  ).share("A");
  const replies = new TrackedReplies(share);
  const ask = (reply: string, from: RequesterId): void => replies.add(utf8ToLatin1(reply), from, 0);
  for (let i = 0; share.used < 3_990_000; i++) ask(`${i}`.padEnd(1000, "x"), { user: "u" });
  for (let i = 0; i < 5000; i++) ask(`flood.${i}`, requester(0));
  assert.ok(share.evictions > 0 && share.evictions < 60, `${share.evictions} times`);
});

slowTest("thousands of small links of a heavy user are evicted before a lighter user", () => {
  const share = new CacheBudget(
    () => 8_000_000,
    () => {},
  ).share("A");
  const replies = new TrackedReplies(share);
  const flood = (name: string, from: RequesterId): void =>
    replies.add(utf8ToLatin1(name.padEnd(4000, "x")), from, 0);
  for (let i = 0; i < 1000; i++) replies.add(utf8ToLatin1(`honest.${i}`), requester(0), 0);
  for (let i = 0; i < 800; i++) flood(`${i}`, { user: "other" });
  for (let link = 0; link < 12; link++) {
    const from = { user: "other" };
    for (let i = 0; i < 100; i++) flood(`${link}.${i}`, from);
  }
  assert.ok(share.evictions > 0 && replies.get(utf8ToLatin1("honest.0")) !== undefined);
});

slowTest("users whose long names differ only at the end have a share each", () => {
  const names = ["a", "b"].map((end) => end.padStart(500, "u"));
  const rig = new Rig({}, {}, Object.fromEntries(names.map((name) => [name, { account: "A" }])));
  const users = [...names, ...names].map((user) => {
    const link = rig.engine.open("client", PLACE, rig.now);
    rig.send(link, `CONNECT {"user":"${user}"}\r\n`);
    return requesterOf(link).user;
  });
  assert.ok(new Set(users).size === 2 && users.every(({ length }) => length < 200));
});

/** Who floods for the Nth time, beside an honest requester that has reconnected. */
const DISGUISES: Record<string, (i: number) => RequesterId> = {
  "logins that have gone": () => ({ account: "A", user: "other", network: "n", isGone: true }),
  "many addresses": (i) => ({ account: "A", user: "other", network: `${i}` }),
  "many users of another account": (i) => ({ account: "B", user: `${i}`, network: `${i}` }),
};

for (const [what, flooder] of Object.entries(DISGUISES))
  slowTest(`a flood that is spread over ${what} counts as one, and costs no more work`, () => {
    const share = new CacheBudget(
      () => 64_000_000,
      () => {},
    ).share("A");
    const replies = new TrackedReplies(share);
    const honest = { account: "A", user: "honest", network: "n", isGone: true };
    for (let i = 0; i < 10; i++) replies.add(utf8ToLatin1(`honest.${i}`), honest, 0);
    for (let i = 0; i < 100_000; i++) replies.add(utf8ToLatin1(`${i}`), flooder(i), 0);
    assert.ok(replies.get(utf8ToLatin1("honest.0")) !== undefined);
    // Each time all requesters are looked at.
    assert.ok(share.evictions > 0 && share.evictions < 10, `${share.evictions} times`);
  });
