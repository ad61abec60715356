/** What one client does costs the same however many requests of others are open, and takes nothing away from them. */
import assert from "node:assert/strict";
import {
  defineAccounts,
  emptySpec,
  finish,
  type ImportSpec,
  type Link,
  utf8ToLatin1,
} from "../../../src/core/index.ts";
import { type EvictableCache, CacheBudget } from "../../../src/core/subject/cache-budget.ts";
import { requesterOf } from "../../../src/core/model/link/link.ts";
import { TrackedReplies } from "../../../src/core/model/requests/tracked-replies.ts";
import { type RequesterId, Requesters } from "../../../src/core/model/requests/requesters.ts";
import { awaitedOf } from "../../../src/core/sharing/responses.ts";
import { PLACE, Rig } from "../rig.ts";
import { Random } from "../../../src/testing/simulator/random.ts";
import { countWork } from "../../../src/testing/index.ts";
import { slowTest } from "../../support/slow.ts";

/** Links of one user. */
const ASKERS = Array.from({ length: 501 }, () => ({ user: "u" }));
const asker = (i: number): RequesterId => ASKERS[i] as RequesterId;

const IMPORT: ImportSpec = {
  kind: "service",
  account: "S",
  subject: "svc",
  to: "ask",
  share: false,
};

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
  "whoever asks most loses its own oldest request, and an honest requester keeps its one",
  () => {
    const budget = new CacheBudget(
      () => 4 * 1024 * 1024,
      () => {},
    );
    const replies = new TrackedReplies(budget.share("A"));
    replies.add(utf8ToLatin1("honest"), asker(1), 0);
    for (let i = 0; i < 100_000; i++)
      replies.add(utf8ToLatin1(`flood.${i}`), asker(2 + (i % 3)), 0);
    assert.ok(replies.size > 1000 && budget.used <= 2 * 1024 * 1024);
    assert.equal(replies.weight, budget.used);
    assert.equal(replies.get(utf8ToLatin1("honest"))?.claim.by.id, asker(1));
    assert.ok(replies.get(utf8ToLatin1("flood.99999")) !== undefined);
    for (let i = 0; i < 100_000; i++) replies.delete(utf8ToLatin1(`flood.${i}`));
    assert.equal(replies.size, 1);
    finish(replies.clear());
    assert.equal(budget.used, 0);
  },
);

slowTest(
  "making room takes as many steps as there are requesters, not one round for each request that goes",
  (t) => {
    const budget = new CacheBudget(
      () => 4 * 1024 * 1024,
      () => {},
    );
    const replies = new TrackedReplies(budget.share("A"));
    for (let i = 0; i < 500; i++) replies.add(utf8ToLatin1(`one.${i}`), asker(i), 0);
    const values = t.mock.method(Map.prototype, "values");
    for (let i = 0; i < 50_000; i++) replies.add(utf8ToLatin1(`flood.${i}`), asker(500), 0);
    const rounds = values.mock.callCount();
    assert.ok(rounds > 0 && rounds < 1000, `${rounds} rounds`);
    assert.ok(replies.size < 10_000);
    assert.equal(replies.get(utf8ToLatin1("one.0"))?.claim.by.id, asker(0));
  },
);

slowTest(
  "answers that are awaited have a bound, and a flood of requests takes none from an honest requester",
  () => {
    const rig = new Rig({ maxCacheSize: 4 * 1024 * 1024 });
    const { engine } = rig;
    defineAccounts(engine, [emptySpec("S"), { ...emptySpec("$G"), imports: [IMPORT] }]);
    const replies: string[] = [];
    engine.subscribeInternal(engine.account("S"), utf8ToLatin1("svc"), "", ({ reply }) => {
      replies.push(reply);
    });
    const honest = rig.client("SUB mine 1\r\nPUB ask mine 0\r\n\r\n");
    const flood = rig.client("SUB box.> 1\r\n");
    for (let i = 0; i < 20_000; i++)
      rig.send(flood, `PUB ask box.${"x".repeat(500)}.${i} 0\r\n\r\n`);
    assert.ok(
      engine.accounts.caches.used <= 4 * 1024 * 1024,
      `${engine.accounts.caches.used} bytes`,
    );
    assert.ok(awaitedOf(engine.global).size > 100);
    const answer = { reply: utf8ToLatin1(""), header: null, source: null, queues: null };
    const subject = utf8ToLatin1(replies[0] ?? "");
    const payload = Buffer.from("ok");
    engine.publish({ ...answer, account: engine.account("S"), subject, payload }, rig.now);
    assert.match(rig.textOf(honest.id), /MSG mine 1 2\r\nok/);
    const [bound] = [...engine.limits.reached];
    assert.deepEqual([bound?.bound, bound?.account], ["max_cache_size", "$G"]);
    assert.equal(rig.log.filter((line) => line.includes("reached max_cache_size")).length, 1);
  },
);

/** Requests of one client that nobody answers, and the most that a later call gives up at once. */
function unanswered(
  text: (i: number) => string,
  maxCacheSize?: number,
): { rig: Rig; link: Link; most: (calls: number, call: (i: number) => void) => number } {
  const rig = new Rig(maxCacheSize === undefined ? {} : { maxCacheSize });
  const { engine } = rig;
  defineAccounts(engine, [emptySpec("S"), { ...emptySpec("$G"), imports: [IMPORT] }]);
  engine.subscribeInternal(engine.account("S"), utf8ToLatin1("svc"), "", () => {});
  const link = rig.client("SUB box 1\r\nSUB box.* 2\r\n");
  for (let i = 0; i < 5000; i++) rig.send(link, text(i));
  const open = (): number => engine.account("S").responses?.size ?? 0;
  assert.equal(open(), 5000);
  const most = (calls: number, call: (i: number) => void): number => {
    let largest = 0;
    for (let i = 0; i < calls; i++) {
      const before = open();
      call(i);
      largest = Math.max(largest, before - open());
    }
    return largest;
  };
  return { rig, link, most };
}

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
      for (let i = 0; i < 100; i++) replies.add(utf8ToLatin1(`honest.${i}`), asker(0), 0);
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
  slowTest(
    `hundreds of ${crowd} that hold next to nothing do not make an honest one look heavy`,
    () => {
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
    },
  );
}

slowTest(
  "a flood that is spread over hundreds of responders takes nothing from an honest service",
  () => {
    const share = new CacheBudget(
      () => 8_000_000,
      () => {},
    ).share("A");
    const service = new TrackedReplies(share);
    for (let i = 0; i < 500; i++) service.add(utf8ToLatin1(`honest.${i}`), asker(0), 0);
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
  for (let i = 0; i < 5000; i++) ask(`flood.${i}`, asker(0));
  assert.ok(share.evictions > 0 && share.evictions < 60, `${share.evictions} times`);
});

slowTest("thousands of small links of a heavy user give way before a lighter user does", () => {
  const share = new CacheBudget(
    () => 8_000_000,
    () => {},
  ).share("A");
  const replies = new TrackedReplies(share);
  const flood = (name: string, from: RequesterId): void =>
    replies.add(utf8ToLatin1(name.padEnd(4000, "x")), from, 0);
  for (let i = 0; i < 1000; i++) replies.add(utf8ToLatin1(`honest.${i}`), asker(0), 0);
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
  slowTest(`a flood that is spread over ${what} is one flood, and costs no more for that`, () => {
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
    for (let i = 0; i < 5000; i++) requesters.remove(requesters.add(asker(0), i, 1));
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

slowTest(
  "what has expired at any responder goes before an open request, whichever cache needs the room",
  () => {
    let now = 0;
    const share = new CacheBudget(
      () => 1_000_000,
      () => {},
      () => now,
    ).share("A");
    const slow = new TrackedReplies(share);
    slow.add(utf8ToLatin1("slow"), asker(0), now, 120_000);
    for (let turn = 0; turn < 50; turn++, now += 200) {
      const quiet = new TrackedReplies(share);
      for (let i = 0; i < 200; i++) quiet.add(utf8ToLatin1(`${i}`), asker(0), now, 50 + turn);
    }
    assert.ok(share.evictions > 0 && share.used <= 500_000);
    // No request has come since the last ones expired.
    while (share.used > slow.weight) share.evict(true);
    assert.equal(slow.size, 1);
  },
);

slowTest("a few open requests are not all looked at for each wildcard that goes either", () => {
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
    `a flooder that names an honest requester's reply does not take it along (${order})`,
    () => {
      const budget = new CacheBudget(
        () => 1_000_000,
        () => {},
      );
      const replies = new TrackedReplies(budget.share("A"));
      const [honest, flooder] = [utf8ToLatin1("honest"), { user: "other" }];
      for (const who of order.split("")) replies.add(honest, who === "f" ? flooder : asker(0), 0);
      for (let i = 0; i < 5000; i++) replies.add(utf8ToLatin1(`flood.${i}`), flooder, 0);
      assert.ok(replies.size < 5000);
      assert.equal(replies.get(honest)?.claim.by.id, asker(0));
    },
  );

slowTest("whoever names which replies when, all that they weighed is given back", () => {
  const random = new Random(3);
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
    else replies.add(reply, random.pick(ASKERS.slice(0, 5)), now, random.pick([-1, 30, 500]));
    assert.equal(
      budget.used,
      all.reduce((sum, { weight }) => sum + weight, 0),
    );
  }
  assert.ok(budget.share("A").evictions > 0);
  for (const replies of all) finish(replies.clear());
  assert.equal(budget.used, 0);
});

slowTest("copies at listeners that never answer go before a requester's one slow request", () => {
  const share = new CacheBudget(
    () => 4_000_000,
    () => {},
  ).share("A");
  const slow = new TrackedReplies(share);
  slow.add(utf8ToLatin1("slow"), asker(0), 0);
  // Others keep the slow service busy.
  for (let i = 0; i < 600; i++) slow.add(utf8ToLatin1(`other.${i}`), { user: `${i}` }, 0);
  const listeners = Array.from({ length: 100 }, () => new TrackedReplies(share));
  for (let i = 0; i < 300; i++)
    for (const one of listeners) one.add(utf8ToLatin1(`${i}`), asker(0), 0);
  assert.ok(share.evictions > 0 && share.used <= 2_000_000);
  assert.equal(slow.size, 601);
});

slowTest("a request that is delivered in later turns is still its sender's", () => {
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

slowTest("nobody gives way while another holds more, whoever came first", () => {
  const replies = new TrackedReplies(
    new CacheBudget(
      () => 8_000_000,
      () => {},
    ).share("A"),
  );
  const ask = (reply: string, from: RequesterId): void => replies.add(utf8ToLatin1(reply), from, 0);
  for (let i = 0; i < 600; i++) ask(`honest.${i}`, asker(0));
  for (let i = 0; i < 10; i++) ask(`idle.${i}`, { user: `idle ${i}` });
  const flooders = Array.from({ length: 8 }, (_, i) => ({ user: `flooder ${i}` }));
  for (let i = 0; i < 2000; i++) for (const one of flooders) ask(`${one.user}.${i}`, one);
  assert.ok(replies.size < 10_000 && replies.get(utf8ToLatin1("honest.0")) !== undefined);
});

for (const wildcards of [1, 100])
  slowTest(
    `${wildcards} wildcards of others that go cancel no request whose sender does not listen yet`,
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
  "a user's hundreds of listeners give way before a service that holds more than each of them",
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
  slowTest(`what can be worked out again goes before open requests, spread over ${spread}`, () => {
    const budget = new CacheBudget(
      () => 8_000_000,
      () => {},
    );
    const replies = new TrackedReplies(budget.share("A"));
    for (let i = 0; i < 2000; i++) replies.add(utf8ToLatin1(`${i}`), asker(0), 0);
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
