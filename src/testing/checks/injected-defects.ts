/**
 * Defects on purpose: the core of a simulated server throws at a step that the seed chooses, before or after that
 * step did its work. What must hold afterwards is what holds after any other fault.
 */
import type { Account, Engine } from "../../core/index.ts";
import type { Random } from "../simulator/random.ts";

/** Begins the message of every error that is thrown here. */
export const DEFECT = "a defect on purpose";

type Output = Engine["output"];

/** The steps that can go wrong, by the object that takes them. */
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
  /** So many steps are still taken before one throws; -1 = none throws. */
  #left = -1;
  thrown = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  get isArmed(): boolean {
    return this.#left >= 0;
  }

  /** Some step soon throws. */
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
