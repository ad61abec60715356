/** With `owners`, a stream keeps the IDs, subjects and space of each owner apart. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { NO_ACCOUNT_LIMITS } from "../../../../src/jetstream/index.ts";
import { seedsOf } from "../../../support/seeds.ts";
import { slowTest } from "../../../support/slow.ts";
import { Harness, type HarnessOptions, type Loose } from "../harness.ts";
import { Random } from "../../../../src/testing/simulator/random.ts";

const owners = ["s.*.>", "r.*.>"];
const LONG = "vibration".repeat(60);

function confined(config: Loose = {}, options: HarnessOptions = {}): Harness {
  const h = new Harness({ owners, ...options });
  h.memoryLimit = 2 * 2 ** 20;
  h.addStream(config);
  h.addStream({ name: "R", subjects: ["r.>"], discard: "new" });
  return h;
}

function reload(h: Harness, patterns: string[]): void {
  h.js.options = { ...h.js.options, owners: patterns };
  h.js.enableAccount(h.bus(), new Map([["", NO_ACCOUNT_LIMITS]]));
}

function repeat(h: Harness, count: number, send: (n: number) => unknown): void {
  for (let n = 0; n < count; n++) send(n);
  h.advance(1);
}

const id = (text: string | number) => ({ "Nats-Msg-Id": text });
const isDuplicate = (h: Harness, subject: string, text: string | number): boolean =>
  h.publish(subject, "", id(text)).duplicate === true;
const accepts = (h: Harness, subject: string, size = 0): boolean =>
  h.publish(subject, "x".repeat(size)).error === undefined;
const reported = (h: Harness): Loose[] => h.api("INFO", { frond: true }).frond.confined ?? [];
const counts = (h: Harness): Loose =>
  h.api("STREAM.INFO.S", { subjects_filter: ">" }).state.subjects;

test("an ID is a duplicate only for its own owner, also after a kill, and is stored unchanged", () => {
  const h = confined();
  const subjects = ["s.a.x", "s.ab.x", "s.ä.x", "s.nobody"];
  for (const subject of subjects) ok(!isDuplicate(h, subject, 1), subject);
  ok(isDuplicate(h, "s.a.other", 1));
  h.restart({ kill: true });
  deepEqual(
    subjects.map((subject) => h.publish(subject, "", id(1)).seq),
    [1, 2, 3, 4],
  );
  deepEqual(
    h.messages().map(({ headers }) => headers),
    subjects.map(() => id("1")),
  );
  h.advance(130_000);
  equal(h.js.accounts.get("A")?.memory.messageIds.used, 0);
  ok(!isDuplicate(h, "s.a.x", 1));
});

test("a reload in either direction forgets no ID, even while the IDs are being read", () => {
  const h = confined({}, { owners: [] });
  repeat(h, 3000, (n) => h.send("s.a.x", "", id(n)));
  ok(isDuplicate(h, "s.b.x", 0));
  reload(h, owners);
  deepEqual([isDuplicate(h, "s.a.x", 0), isDuplicate(h, "s.b.x", 0)], [true, false]);
  reload(h, []);
  const reading = h.js.accounts.get("A")?.streams.get("S")?.writer.dedupe.load();
  equal(reading?.next().done, false);
  reload(h, owners);
  while (reading?.next().done === false);
  deepEqual([isDuplicate(h, "s.a.x", 1), isDuplicate(h, "s.c.x", 1)], [true, false]);
  reload(h, []);
  ok(isDuplicate(h, "s.d.x", 2));
});

for (const faulty of [1, 3]) {
  const declare = faulty === 1 ? test : slowTest;
  declare(`${faulty} owners with a flood of IDs lose only their own oldest ones`, () => {
    const h = confined();
    h.addStream({ name: "C", subjects: ["c"] });
    const others = ["s.good.x", "r.good.x", "c"];
    for (let n = 0; n < 30_000; n++) {
      h.send(`s.bad${n % faulty}.x`, "", id(n));
      if (n % 50 === 0) for (const subject of others) h.send(subject, "", id(n));
    }
    for (const subject of others) ok(isDuplicate(h, subject, 0), subject);
    deepEqual([isDuplicate(h, "s.bad0.x", 0), isDuplicate(h, "s.bad0.x", 29_997)], [false, true]);
    ok(h.memory.used < h.memoryLimit);
  });

  declare(
    `${faulty} owners with a flood of subjects lose only that flood, also after a restart`,
    () => {
      const h = confined();
      ok(accepts(h, "s.bad0.level"));
      for (const round of ["first", "second"]) {
        repeat(h, 4000, (n) => h.send(`s.bad${n % faulty}.${LONG}.${h.date}${n}`));
        match(h.publish(`s.bad0.${LONG}.1`).error.description, /too many subjects/);
        repeat(h, 10_000, (n) => h.send("s.bad0.level", "", id(round + n)));
        for (const subject of ["s.bad0.level", `s.bad0.${round}`, `r.bad0.${round}`])
          ok(accepts(h, subject), subject);
        for (let n = 0; n < 50; n++)
          ok(accepts(h, `s.good.${round}.${n}`) && accepts(h, `r.good.${round}${n}`));
        equal(reported(h).length, faulty);
        if (round === "first") h.restart();
      }
      ok(h.state().num_subjects > 2000, "they may use what is free");
      h.api("STREAM.PURGE.S", { filter: `s.*.${LONG}.*` });
      deepEqual(reported(h), []);
      ok(accepts(h, `s.bad0.${LONG}.1`));
    },
  );
}

const letters = (n: number): string =>
  String(10_000 + n).replaceAll(/\d/g, (digit) => "abcdefghij".charAt(Number(digit)));

for (const [kind, tokenOf, pattern] of [
  ["an ISO time", (n: number) => new Date(1.8e12 + 37 * n).toISOString(), "s.bad.motor.*.>"],
  ["an ID without digits", letters, "s.bad.motor.>"],
] as const) {
  test(`a flood of subjects with ${kind} is named, and its owner's other sensors pass`, () => {
    const h = confined();
    repeat(h, 4000, (n) => h.send(`s.bad.motor.${tokenOf(n)}.${LONG}`));
    ok(!accepts(h, `s.bad.motor.${tokenOf(4000)}.${LONG}`));
    deepEqual(reported(h)[0].subjects, [pattern]);
    for (let n = 0; n < 20; n++) {
      ok(accepts(h, "s.bad.motor.alarm"), `alarm ${n}`);
      h.api("STREAM.PURGE.S", { filter: "s.bad.motor.alarm" });
    }
  });
}

test("if all owners have a flood of subjects, other streams still get new ones", () => {
  const h = confined();
  h.addStream({ name: "C", subjects: ["c.>"] });
  repeat(h, 8000, (n) => h.send(`s.d${n % 100}.${LONG}.${n}`));
  ok(!accepts(h, `s.d0.${LONG}.1`));
  for (let n = 0; n < 100; n++) ok(accepts(h, `r.d${n}.result`) && accepts(h, `c.d${n}.push`));
});

for (const [limit, config, options] of [
  ["max_bytes", { max_bytes: 1e6 }, {}],
  ["max_msgs", { max_msgs: 200 }, {}],
  ["the server's storage", {}, { maxStorage: 2e6 }],
  ["the account's storage", {}, { accounts: { A: { maxStorage: 2e6 } } }],
] as const) {
  test(`a stream that discards new messages refuses its largest owner before ${limit}`, () => {
    const h = confined({ max_bytes: 1e6 }, options);
    h.updateStream(config, "R");
    repeat(h, 500, (n) => h.send(`r.bad.${n}`, "x".repeat(5000)));
    ok(!accepts(h, "r.bad.large", 5000) && h.state("R").bytes > 750_000);
    ok(accepts(h, "r.bad.repaired", 100));
    repeat(h, 5000, () => h.send("r.bad.small"));
    for (const name of ["good", "office/"]) ok(accepts(h, `r.${name}.1`, 20_000), name);
    for (let n = 0; n < 19; n++) ok(accepts(h, "s.good.x", 50_000));
    deepEqual(
      reported(h).map(({ stream, name, resource }) => [stream, name, resource]),
      [["R", "bad", "space"]],
    );
  });
}

test("a name with a slash is no owner, and may fill the stream", () => {
  const h = confined({ discard: "new", max_msgs: 100 });
  repeat(h, 200, () => h.send("s.office/.record"));
  equal(h.state().messages, 100);
});

test("after a reload, a full stream evicts and reports the owner that fills it", () => {
  const h = confined({ max_bytes: 100_000 }, { owners: [] });
  repeat(h, 20, () => h.send("s.good.level"));
  repeat(h, 90, () => h.send("s.bad.camera", "x".repeat(1000)));
  reload(h, owners);
  repeat(h, 500, () => h.send("s.bad.camera", "x".repeat(1000)));
  equal(counts(h)["s.good.level"], 20);
  const [{ name, evicted, subjects }] = reported(h);
  deepEqual([name, evicted, subjects], ["bad", 590 - counts(h)["s.bad.camera"], ["s.bad.camera"]]);
  reload(h, []);
  repeat(h, 2, () => h.send("s.bad.camera", "x".repeat(1000)));
  equal(counts(h)["s.good.level"], undefined);
});

test("a message that alone takes over half of a full stream displaces older ones, and stays", () => {
  const h = confined({ max_bytes: 10_000 });
  repeat(h, 50, () => h.send("s.good.level", "x".repeat(100)));
  const { seq } = h.publish("s.bad.camera", "x".repeat(6000));
  equal(h.seqs().at(-1), seq);
  deepEqual(counts(h), { "s.good.level": 27, "s.bad.camera": 1 });
});

for (const seed of seedsOf(2)) {
  test(`evictions follow a model through purges, new limits and restarts (seed ${seed})`, () => {
    const random = new Random(seed);
    const below = (n: number): number => random.below(n);
    const [key, unit] = seed % 2 === 0 ? (["max_msgs", 1] as const) : (["max_bytes", 100] as const);
    let limit = 40 * unit;
    const h = confined({ [key]: limit });
    let model: { seq: number; name: number; size: number }[] = [];
    const held = (name?: number): number =>
      model.reduce((sum, one) => sum + (one.name === (name ?? one.name) ? one.size : 0), 0);
    for (let seq = 1; seq <= 800; seq++) {
      const [name, length] = [below(3) === 0 ? below(4) : (seq >> 7) % 4, below(130)];
      h.publish(`s.${name}.${below(9)}`, "x".repeat(length));
      model.push({ seq, name, size: unit === 1 ? 1 : 35 + length });
      while (held() > limit) {
        const large = [0, 1, 2, 3].find((one) => 2 * held(one) > limit);
        model.splice(
          Math.max(
            0,
            model.findIndex((one) => one.name === large),
          ),
          1,
        );
      }
      if (below(30) > 0) continue;
      deepEqual(
        h.seqs(),
        model.map((one) => one.seq),
      );
      const event = below(4);
      if (event < 2) h.restart({ kill: event === 0 });
      else if (event === 2) h.updateStream({ [key]: (limit += 3 * unit) });
      else if (h.api("STREAM.PURGE.S", { filter: `s.${name}.>` }).success)
        model = model.filter((one) => one.name !== name);
    }
  });
}
