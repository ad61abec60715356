/**
 * Makes a simulated server's core throw at a random step, before or after the step's work. The
 * invariants must hold afterwards, as after any other fault.
 */
import type { Account, Engine } from "../../core/index.ts";
import type { Random } from "../simulator/random.ts";

/** The prefix of every injected error's message. */
export const DEFECT = "a defect on purpose";

type Output = Engine["output"];

/** The methods that can be made to throw, by the object that has them. */
const OUTPUT_STEPS = [
  "markDirty",
  "openBatch",
  "nextSubId",
] as const satisfies readonly (keyof Output)[];
const ANNOUNCER_STEPS = ["changed"] as const satisfies readonly (keyof Output["announcer"])[];
const STALL_STEPS = ["check"] as const satisfies readonly (keyof Output["stalls"])[];
const ACCOUNT_STEPS = [
  "insert",
  "remove",
  "touch",
  "resolve",
] as const satisfies readonly (keyof Account)[];
const INTEREST_STEPS = [
  "count",
  "wanted",
] as const satisfies readonly (keyof Account["interest"])[];

type Step = (...args: readonly unknown[]) => unknown;

export class Defects {
  readonly #random: Random;
  /** The number of steps until one throws, or -1 when disarmed. */
  #left = -1;
  thrown = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  get isArmed(): boolean {
    return this.#left >= 0;
  }

  /** Makes one of the next 60 steps throw. */
  arm(): void {
    this.#left = this.#random.below(60);
  }

  disarm(): void {
    this.#left = -1;
  }

  watchEngine(engine: Engine): void {
    const { output } = engine;
    this.#watch(output, OUTPUT_STEPS);
    this.#watch(output.announcer, ANNOUNCER_STEPS);
    this.#watch(output.stalls, STALL_STEPS);
    for (const account of engine.accounts.values()) this.watchAccount(account);
  }

  watchAccount(account: Account): void {
    this.#watch(account, ACCOUNT_STEPS);
    this.#watch(account.interest, INTEREST_STEPS);
  }

  #watch(owner: object, names: readonly string[]): void {
    const steps = owner as Record<string, Step>;
    for (const name of names) {
      const step = (steps[name] as Step).bind(owner);
      steps[name] = (...args) => {
        const isDue = this.#left >= 0 && this.#left-- === 0;
        if (!isDue) return step(...args);
        if (this.#random.chance(0.5)) step(...args);
        this.thrown++;
        throw new Error(`${DEFECT} in ${name}`);
      };
    }
  }
}
