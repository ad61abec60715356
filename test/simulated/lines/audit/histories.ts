/** Plays a random history of outages, discards, purges and restores, and compares each audit with the final receiver. */
import { deepEqual, equal, ok } from "node:assert/strict";
import type { TestContext } from "node:test";
import { Random } from "../../../../src/testing/simulator/random.ts";
import { MINUTE, SECOND } from "../fleet-site.ts";
import { run } from "../virtual-time.ts";
import { Audited, type Files, filesOf, type Reading } from "./audited.ts";

const STEPS = 40;
/** A gap's dates are whole milliseconds. */
const TOLERANCE = 2;

const isPlain = ({ subject }: Reading): boolean => subject !== "state" && subject !== "own";

class History {
  readonly steps: string[] = [];
  readonly #a: Audited;
  readonly #random: Random;
  readonly #subjects: readonly string[];
  #backup: Files | null = null;
  #image: Files | null = null;
  /** The device may have forgotten something. */
  #mayForget = false;
  /** A purge or another card may have taken kept readings away. */
  #mayLackKept = false;

  constructor(a: Audited, random: Random, subjects: readonly string[]) {
    this.#a = a;
    this.#random = random;
    this.#subjects = subjects;
  }

  async step(hasCardFaults: boolean): Promise<void> {
    const [a, random, { site }] = [this.#a, this.#random, this.#a];
    const publish = (): Promise<void> =>
      a.publish(
        random.between(1, 50),
        [1, 2, 3].map(() => random.pick(this.#subjects)),
        random.pick([1, 100]),
      );
    const moves: Record<string, () => Promise<unknown>> = {
      publish,
      publishMore: publish,
      publishAgain: publish,
      wait: () => run(random.pick([SECOND, MINUTE, 20 * MINUTE])),
      cut: () => a.cut(),
      mend: () => a.mend(),
      mendAgain: () => a.mend(),
      forget: async () => site.line.forget(),
      restart: () => site.stopDevice().then(() => site.startDevice()),
      purge: () => this.#purge(),
      backUp: async () => (this.#backup = await a.restartHub()),
      restoreHub: async () => this.#backup && a.restartHub(this.#backup),
      audit: () => this.check(false),
      repair: () => a.audit({ repair: true }),
      ...(hasCardFaults && {
        powerCut: () => this.#cutPower(),
        copyCard: async () => (this.#image = filesOf(site.disk)),
        changeCard: () => this.#changeCard(),
      }),
    };
    const name = random.pick(Object.keys(moves));
    this.steps.push(`${name}@${this.#a.readings.length}`);
    await moves[name]?.();
  }

  /** `isSettled`: the device is online, and has nothing to send. */
  async check(isSettled: boolean): Promise<void> {
    const a = this.#a;
    const isWhole = isSettled || this.#random.chance(0.5);
    const since = isWhole
      ? a.began.getTime()
      : this.#random.between(a.began.getTime(), Date.now() - SECOND);
    const until = Date.now();
    const row = await a.audit({ since: new Date(since) });
    const stored = new Set((await a.stored()).map(({ value }) => value));
    const lacking = a.readings.filter(
      ({ value, date }) => !stored.has(value) && date >= since && date < until - TOLERANCE,
    );
    const text = `${JSON.stringify(row)} since ${since}`;
    for (const { value, date } of lacking.filter(isPlain)) {
      const covers = ({ from, to }: { from: string; to: string }): boolean =>
        Date.parse(from) <= date + TOLERANCE && date - TOLERANCE <= Date.parse(to);
      ok(
        [...row.gaps, ...row.unknown].some(covers),
        `${value} of ${new Date(date).toJSON()} is in no gap: ${text}`,
      );
    }
    if (!isSettled) return;
    if (!this.#mayForget) deepEqual(row.unknown, [], text);
    if (row.unknown.length > 0) return;
    // Whether a value or a message with its own ID is a gap depends on how it was lost.
    const count = row.gaps.reduce((sum, gap) => sum + gap.count, 0);
    const least = lacking.filter(isPlain).length;
    ok(
      least <= count && count <= lacking.length,
      `${least} to ${lacking.length} are lacking: ${text}`,
    );
  }

  async finish(): Promise<void> {
    const a = this.#a;
    await a.mend();
    await run(5 * MINUTE);
    await this.check(true);
    await a.audit({ repair: true });
    await run(5 * MINUTE);
    await this.check(true);
    const { gaps } = await a.audit();
    if (!this.#mayLackKept)
      deepEqual(
        gaps.filter(({ cause }) => cause === "missing_at_hub"),
        [],
      );
    // A restored card sends its old backlog again, which a restored hub may not recognise.
    if (this.#mayForget) return;
    const values = (await a.stored())
      .filter(({ id }) => id?.startsWith("~"))
      .map(({ value }) => value);
    equal(values.length, new Set(values).size, "no reading is stored twice");
  }

  async #purge(): Promise<void> {
    this.#a.spool.spool.purge(this.#random.pick([">", "door"]));
    this.#mayLackKept = true;
    await run(SECOND);
  }

  async #cutPower(): Promise<void> {
    this.#mayForget = this.#mayLackKept = true;
    await this.#a.site.cutPower();
    await run(10 * SECOND);
    await this.#a.site.startDevice();
  }

  /** A time that has left no trace on either side cannot be found, so the old card delivers a reading, which stays. */
  async #changeCard(): Promise<void> {
    const [a, { site }] = [this.#a, this.#a];
    await a.mend();
    await a.deliver(1);
    await a.cut();
    await a.publish(this.#random.between(0, 5));
    await site.stopDevice();
    await run(10 * SECOND);
    site.disk = await a.diskWith(this.#image ?? new Map());
    this.#image = this.#backup = null;
    this.#mayForget = this.#mayLackKept = true;
    await site.startDevice();
  }
}

export async function playHistory(t: TestContext, seed: number): Promise<void> {
  const random = new Random(seed);
  const limit = random.pick(["", "max_msgs: 60", "max_msgs: 60, discard: new"]);
  const a = await Audited.start(t, limit, { seed });
  const subjects = ["level", "door", "alarm", ...(seed % 2 === 0 ? ["state", "own"] : [])];
  const history = new History(a, random, subjects);
  try {
    for (let step = 0; step < STEPS; step++) await history.step(seed % 3 === 0);
    await history.finish();
  } catch (error) {
    t.diagnostic(`${limit}: ${history.steps.join(" ")}`);
    throw error;
  }
}
