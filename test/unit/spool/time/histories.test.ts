/** The invariants of `timestamp` through random outages, crashes, reboots, suspends and clock faults. */
import { equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { seedsOf } from "../../../support/seeds.ts";
import type { Sent } from "../harness.ts";
import { DAY, HOUR, Plant, readingOf, SECOND } from "./plant.ts";

const UNSET = -20_000 * DAY;
const ERRORS = [0, 0, 5 * SECOND, -5 * SECOND, HOUR, -3 * DAY, UNSET];
const SUBJECTS = ["t.a", "t.b", "t.alarm"];

/** What the invariants demand of one reading. */
interface Expected {
  readonly burst: number;
  error: number;
  readonly uncorrected: number;
  mayBeUncorrected?: true;
  /** A power failure may have kept its record, and lost the unsynced note in front of it. */
  mayLackNote?: true;
  /** Null if the spool cannot know whether the time is wrong. */
  isMarked: boolean | null;
  time?: string;
}

class History {
  readonly plant: Plant;
  readonly expected: Expected[] = [];
  /** The readings that a power failure cannot have lost. */
  readonly #due = new Set<number>();
  readonly #valueAt = new Map<string, number>();
  readonly #hasFaults: boolean;
  #runFrom = 0;
  /** The readings that were stored while the note is being synced. */
  #behindNote: Expected[] = [];
  #knows: "nothing" | "ntp" | "hub" = "nothing";

  constructor(seed: number) {
    this.#hasFaults = seed % 5 !== 0;
    this.plant = new Plant({ hasFleet: seed % 2 === 0, sync: 2000 }, seed);
    Object.assign(this.plant.h.disk, { syncDelay: seed % 3 === 0 ? 0 : 300 });
    this.plant.onSend = (message) => this.#check(message);
  }

  step(): void {
    const { plant } = this;
    const { hub, h } = plant;
    const publish = (): void => this.#publish(this.#pick([1, 1, 3, 40]));
    const exchange = (): void => hub.step(...[1, 2, 3].map(() => this.#pick([0, 2, 100, 100])));
    this.#pick([
      ...[publish, exchange].flatMap((one) => [one, one, one, one]),
      () => (hub.line === null ? plant.connect(this.#pick([3, 1000])) : hub.cut()),
      () => hub.line ?? plant.connect(),
      () => h.advance(this.#pick([5, 400, 5000])),
      () => h.advance(400),
      () => plant.suspend(this.#pick([3 * SECOND, DAY])),
      () => this.#restart(this.#pick(["stop", "kill", "powerOff", "powerOff"] as const)),
      () =>
        this.#correct(h.settings.hasFleet === true ? this.#pick(["ntp", "hub"] as const) : "ntp"),
    ])();
    h.advance(2);
    if (h.spool.times?.clock.isSaving !== true) this.#behindNote = [];
  }

  finish(): void {
    this.plant.hub.cut();
    this.plant.deliver();
    equal(this.plant.h.spool.queue.count, 0);
    const stored = new Set([...this.plant.hub.stream.values()].map((one) => readingOf(one).value));
    for (const value of this.#due) ok(stored.has(value), `reading ${value} has arrived`);
    for (const [value, one] of this.expected.entries()) {
      const next = this.expected[value + 1];
      if (next?.burst === one.burst && next.error === one.error && next.time && one.time)
        ok(one.time < next.time, `the burst keeps its order at ${value}`);
    }
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[Math.floor(this.plant.h.host.random() * choices.length)] as T;
  }

  #publish(count: number): void {
    const error = this.#knows === "hub" ? 0 : this.plant.error;
    const isSure = !this.#hasFaults || this.#knows !== "nothing";
    const [burst, isMarked] = [this.expected.length, isSure ? false : error === UNSET || null];
    for (let i = 0; i < count; i++)
      this.#due.add(this.expected.push({ burst, error, uncorrected: error, isMarked }) - 1);
    this.#behindNote.push(...this.expected.slice(burst));
    this.plant.measure(count, this.#pick(SUBJECTS));
  }

  #restart(how: "stop" | "kill" | "powerOff"): void {
    const { plant } = this;
    // A correction is lost if the run ends before it is synced.
    if (plant.h.spool.times?.clock.isSaving === true)
      for (const one of this.expected.slice(this.#runFrom))
        [one.mayBeUncorrected, one.isMarked] = [true, null];
    if (how === "powerOff")
      for (const one of this.#behindNote) [one.mayLackNote, one.isMarked] = [true, null];
    if (how !== "stop") this.#due.clear();
    const downFor = this.#pick([0, HOUR]) + (how === "powerOff" ? 30 * SECOND : SECOND);
    // A board without a battery starts with the date of its last shutdown.
    const resumed = plant.error === UNSET ? UNSET : plant.error - HOUR;
    const isReset = how === "powerOff" && this.#hasFaults;
    plant.restart(how, downFor, isReset ? this.#pick([...ERRORS, resumed]) : plant.error);
    [this.#runFrom, this.#knows] = [this.expected.length, "nothing"];
  }

  #correct(source: "ntp" | "hub"): void {
    const { plant } = this;
    // Once the hub has told its time, even a wrong setting of the clock changes no time.
    if (this.#knows === "hub" && source === "ntp")
      return plant.setClock(this.#hasFaults ? this.#pick(ERRORS) : 0);
    if (source === "ntp" && plant.error === 0) return;
    for (const one of this.expected.slice(this.#runFrom)) {
      if (one.time === undefined) one.error = 0;
      one.isMarked = one.error !== 0;
    }
    this.#knows = source;
    if (source === "ntp") plant.setClock(0);
    else plant.tellHubTime();
  }

  #check(message: Sent): void {
    const reading = readingOf(message);
    const { time, value } = reading;
    const expected = this.expected[value] as Expected;
    const context = `${message.body}, expected ${JSON.stringify(expected)}`;
    equal(time, (expected.time ??= time), `a repeat keeps its time: ${context}`);
    const error = this.plant.errorOf(reading);
    const allowed = [expected.error, ...(expected.mayBeUncorrected ? [expected.uncorrected] : [])];
    ok(
      expected.mayLackNote ?? allowed.some((one) => Math.abs(error - one) <= 2),
      `wrong by ${error} ms: ${context}`,
    );
    equal(this.#valueAt.get(time) ?? value, value, `a time is unique: ${context}`);
    this.#valueAt.set(time, value);
    if (expected.isMarked !== null)
      equal(reading.time_uncertain === true, expected.isMarked, context);
  }
}

test("readings keep true, stable and unique times, or are marked", () => {
  for (const seed of seedsOf(30)) {
    const history = new History(seed);
    try {
      for (let step = 0; step < 150; step++) history.step();
      history.finish();
    } catch (cause) {
      throw new Error(`FROND_SEED=${seed} fails`, { cause });
    }
  }
});
