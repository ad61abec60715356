/** Caches hold what they may weigh, whatever strangers send, and no subject makes a look-up long. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { defineAccounts, emptySpec, type Link } from "../../../../src/core/index.ts";
import { type Latin1, latin1Bytes, utf8ToLatin1 } from "../../../../src/core/bytes/ascii.ts";
import { CacheBudget } from "../../../../src/core/subject/cache-budget.ts";
import { hashBytes, hashKey } from "../../../../src/core/subject/hash.ts";
import { MatchCache } from "../../../../src/core/subject/match-cache.ts";
import { isSubset } from "../../../../src/core/subject/subject.ts";
import { Random } from "../../../../src/testing/simulator/random.ts";
import { PLACE, Rig } from "../rig.ts";
import { slowTest } from "../../../support/slow.ts";
import { FIRST_SEED } from "../../../support/seeds.ts";

const MB = 1024 * 1024;
const USERS = { a: { account: "A" }, b: { account: "B" } };

function randomKey(seed: number): Int32Array {
  const random = new Random(seed);
  return hashKey(random.bytes(1024));
}

class Answer {
  readonly subject: string;

  constructor(subject: string) {
    this.subject = subject;
  }

  sizeIn(): number {
    return this.subject.length;
  }
}

slowTest("subjects that collide under one hash key do not collide under a similar key", () => {
  const key = randomKey(1);
  const other = randomKey(2);
  other[0] = key[0] as number;
  const seen = new Map<number, Buffer>();
  const pairs: [Buffer, Buffer][] = [];
  for (let i = 0; i < 300_000; i++) {
    const subject = Buffer.from(`orders.${i.toString(36)}`);
    const hash = hashBytes(key, subject, 0, subject.length);
    const met = seen.get(hash);
    if (met === undefined) seen.set(hash, subject);
    else pairs.push([met, subject]);
  }
  assert.ok(pairs.length > 0);
  const hashOf = (subject: Buffer): number => hashBytes(other, subject, 0, subject.length);
  assert.equal(pairs.filter(([a, b]) => hashOf(a) === hashOf(b)).length, 0);
});

for (const [what, hashOf] of [
  ["the same hash", () => 77],
  ["the same first slot", (i: number) => (i + 1) << 30],
  ["no hash at all", () => 0],
] as const) {
  slowTest(`subjects with ${what} are never taken for another, and few of them are kept`, () => {
    const share = new CacheBudget(
      () => 64 * MB,
      () => {},
    ).share("A");
    const cache = new MatchCache<Answer>(randomKey(1), share);
    const subjects = Array.from({ length: 1000 }, (_, i) => Buffer.from(`s.${i}`));
    for (const again of [false, true]) {
      let kept = 0;
      for (const [i, subject] of subjects.entries()) {
        const at = {
          hash: hashOf(i),
          bytes: subject,
          subjectStart: 0,
          subjectEnd: subject.length,
        };
        if (cache.get(at) === null) assert.ok(cache.set(at, new Answer(subject.toString())));
        else kept++;
        assert.equal(cache.get(at)?.subject, subject.toString());
      }
      if (again) assert.ok(kept <= 65, `${kept} entries are in reach of one slot`);
    }
  });
}

slowTest("a subject's cached result stays correct after any changes", () => {
  const key = randomKey(3);
  const random = new Random(FIRST_SEED);
  const tokens = ["a", "b", "tür", "a-token-of-more-than-a-few-words"];
  const token = (): string => tokens[random.below(tokens.length)] ?? "";
  const subject = (): Latin1 =>
    utf8ToLatin1(Array.from({ length: 1 + random.below(3) }, token).join("."));
  for (let round = 0; round < 50; round++) {
    const budget = new CacheBudget(
      () => 8192,
      () => {},
    );
    const cache = new MatchCache<Answer>(key, budget.share("A"));
    /** The answers that no change has touched. */
    const right = new Map<Latin1, Answer>();
    let hits = 0;
    for (let step = 0; step < 1000; step++) {
      if (random.below(8) === 0) {
        const wildcard = utf8ToLatin1(`${token()}.${random.chance(0.5) ? "*" : ">"}`);
        const changed = random.chance(0.5) ? subject() : wildcard;
        cache.forget(changed);
        for (const known of right.keys()) if (isSubset(known, changed)) right.delete(known);
      }
      const asked = subject();
      const bytes = latin1Bytes(asked);
      const hash = hashBytes(key, bytes, 0, bytes.length);
      const at = { hash, bytes, subjectStart: 0, subjectEnd: bytes.length };
      const known = cache.get(at);
      if (known === null) {
        const answer = new Answer(asked);
        if (cache.set(at, answer)) right.set(asked, answer);
      } else {
        hits++;
        assert.equal(known, right.get(asked), `${asked} in round ${round}`);
      }
    }
    assert.ok(hits > 100, `${hits} hits`);
  }
});

slowTest("the cache keeps few one-off subjects, and all recurring ones", () => {
  const key = randomKey(4);
  const budget = new CacheBudget(
    () => 256 * MB,
    () => {},
  );
  const cache = new MatchCache<Answer>(key, budget.share("A"));
  const answer = new Answer("any");
  /** Looks subjects up; returns how many were not known. */
  const misses = (prefix: string, count: number): number => {
    const before = cache.misses;
    for (let i = 0; i < count; i++) {
      const bytes = latin1Bytes(utf8ToLatin1(`${prefix}.${i}`));
      const hash = hashBytes(key, bytes, 0, bytes.length);
      const at = { hash, bytes, subjectStart: 0, subjectEnd: bytes.length };
      if (cache.get(at) === null) cache.set(at, answer);
    }
    return cache.misses - before;
  };
  misses("first", 10_000);
  const { count } = cache;
  misses("once", 500_000);
  assert.ok(cache.count - count < 2500, `${cache.count - count} are kept`);
  for (let round = 0; round < 4; round++) misses("again", 100_000);
  assert.ok(misses("again", 100_000) < 100);
});

/** Publishes each subject twice, since a cache that is large takes only what comes again. */
function publish(rig: Rig, link: Link, subjects: Iterable<string>): void {
  for (const subject of subjects) rig.send(link, `PUB ${subject} 0\r\n\r\n`.repeat(2));
}

function* long(prefix: string, count: number): Iterable<string> {
  for (let i = 0; i < count; i++) yield `${prefix}.${i}.${"x".repeat(3900)}`;
}

const ROUTES = {
  matches: { ...emptySpec("$G") },
  "a mapping": {
    ...emptySpec("$G"),
    mappings: [
      {
        source: "in.>",
        destinations: [{ subject: "to.>", weight: 100, cluster: "" }],
      },
    ],
  },
  "a service import": {
    ...emptySpec("$G"),
    imports: [
      { kind: "service", account: "S", subject: "svc.*.*", to: "in.*.*", share: false } as const,
    ],
  },
  "a stream import": {
    ...emptySpec("$G"),
    imports: [
      { kind: "stream", account: "$G", subject: "in.*.*", to: "l.*.*", allowTrace: false } as const,
    ],
  },
};

for (const [what, spec] of Object.entries(ROUTES)) {
  slowTest(`the longest subjects do not pass the bound of ${what}`, () => {
    const rig = new Rig({ maxCacheSize: 4 * MB });
    const { engine } = rig;
    defineAccounts(engine, [emptySpec("S"), spec]);
    rig.client("SUB l.> 1\r\n");
    publish(rig, rig.client(), long("in", 3000));
    assert.ok(engine.accounts.caches.used <= 4 * MB);
    const accounts = [...engine.accounts.values()];
    const subjects = accounts.reduce((sum, account) => sum + account.cachedSubjects, 0);
    assert.ok(subjects > 0 && subjects * 3900 <= 4 * MB, `${subjects} subjects are kept`);
    const told = rig.log.filter((line) => line.includes("max_cache_size"));
    assert.ok(told.length === 1 || told.length === 2, told.join("\n"));
    assert.match(told[0] ?? "", /^notice Account "(\$G|S)" reached max_cache_size/);
    assert.ok([...engine.accounts.caches.shares.values()].some((share) => share.evictions > 0));
  });
}

slowTest("results with many queue groups do not fill the heap", () => {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as () => void;
  const rig = new Rig({ maxCacheSize: 8 * MB });
  let groups = "";
  for (let i = 0; i < 1500; i++) groups += `SUB a.* q${i} ${i}\r\n`;
  const link = rig.client(groups);
  collect();
  const before = process.memoryUsage().heapUsed;
  for (let i = 0; i < 300; i++) {
    rig.send(link, `SUB a.* q x${i}\r\nPUB a.${i} 0\r\n\r\nUNSUB x${i}\r\n`);
    rig.written.clear();
  }
  collect();
  const grown = (process.memoryUsage().heapUsed - before) / MB;
  assert.ok(grown < 24, `the heap grew by ${grown.toFixed()} MB`);
});

slowTest("an account that floods its caches does not empty those of another", () => {
  const rig = new Rig({ maxCacheSize: 4 * MB }, {}, USERS);
  const client = (user: string): Link => {
    const link = rig.engine.open("client", PLACE, rig.now);
    rig.send(link, `CONNECT {"verbose":false,"pedantic":false,"user":"${user}"}\r\n`);
    return link;
  };
  const quiet = client("b");
  const mine = ["one", "two", "three"];
  publish(rig, quiet, mine);
  const account = rig.engine.account("B");
  const { cacheMisses } = account;
  assert.ok(cacheMisses > 0);
  publish(rig, client("a"), long("x", 3000));
  publish(rig, quiet, mine);
  assert.equal(account.cacheMisses, cacheMisses);
});

test("a lower bound takes effect at once", () => {
  const rig = new Rig({ maxCacheSize: 16 * MB });
  publish(rig, rig.client(), long("x", 1000));
  const { engine } = rig;
  assert.ok(engine.accounts.caches.used > MB);
  engine.options.maxCacheSize = MB;
  engine.accounts.caches.enforce();
  assert.ok(engine.accounts.caches.used <= MB);
});

test("connections of one user share what is cached of its permissions", () => {
  const rig = new Rig();
  const rules = { allow: ["a"], deny: [] };
  const permissions = { publish: rules, subscribe: rules, responses: null };
  const known = rig.engine.accounts.permissions;
  assert.equal(known.of(permissions), known.of(permissions));
  // A token makes them anew at each login.
  assert.equal(known.of(permissions), known.of(structuredClone(permissions)));
});
