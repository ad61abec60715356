/** Plays the generated cases side by side on two builds, and reports where the newer one is worse. */
import { seedsOf } from "../../support/seeds.ts";
import type { FollowerName } from "./copy.ts";
import { play, type Run, TargetFailure } from "./play.ts";
import { type OriginName, type Scenario, scenarioOf } from "./scenarios.ts";
import { MAX_RUNS, Slots } from "./slots.ts";
import { defectsOf, describe, regressionsOf } from "./verdict.ts";

const SEEDS = 150;
/**
 * Real time varies, so a suspect case is repeated. A follower fails if this many of its runs, of at most
 * one more, are worse than every run of the previous release. An election can make half the runs of
 * either build slow, so three would agree by chance.
 */
const CONFIRMATIONS = 5;
/** A cluster of nats-server sometimes does not form, or refuses a stream after its faults. */
const ATTEMPTS = 3;
const LOG_LINES = 6;

type Command = readonly string[];

export interface Setup {
  readonly origins: Readonly<Record<OriginName, Command>>;
  readonly before: Command;
  readonly after: Command;
  /** Whether to print the defects that both builds have, and to play those cases with nats-server as the target. */
  readonly showsLimits: boolean;
  /** The cases to replay. All their outcomes are printed. */
  readonly seeds?: readonly number[] | undefined;
}

class Comparison {
  readonly totals = { followers: 0, limits: 0, better: 0, unconfirmed: 0, failures: 0 };
  readonly #setup: Setup;
  readonly #slots = new Slots();

  constructor(setup: Setup) {
    this.#setup = setup;
  }

  async check(scenario: Scenario): Promise<void> {
    try {
      const [before, after] = await this.#pair(scenario);
      this.totals.followers += after.outcomes.size;
      if (this.#setup.seeds !== undefined)
        report("PLAYED", scenario, "", outcomeLines(after.outcomes.keys(), { before, after }));
      await Promise.all([
        this.#confirm(scenario, before, after),
        this.#noteLimits(scenario, before, after),
      ]);
    } catch (error) {
      this.totals.failures++;
      report("FAULT", scenario, "it could not be played to its end", [String(error)]);
    }
  }

  async #run(scenario: Scenario, target: "before" | "after" | "nats-server"): Promise<Run> {
    const { origins } = this.#setup;
    const programs = {
      origin: origins[scenario.origin],
      target: target === "nats-server" ? origins["2.15"] : this.#setup[target],
      visitor: origins["2.15"],
    };
    for (let attempt = 1; ; attempt++) {
      try {
        const run = await this.#slots.use((ports) => play(scenario, programs, ports));
        checkIsSound(run, target === "before");
        return run;
      } catch (error) {
        const text = `${target}: ${String(error)}`;
        if ((error instanceof TargetFailure && target === "after") || attempt === ATTEMPTS)
          throw new Error(text, { cause: error });
        console.log(`RETRY seed ${scenario.seed}, ${text}`);
      }
    }
  }

  #pair(scenario: Scenario): Promise<[Run, Run]> {
    return Promise.all([this.#run(scenario, "before"), this.#run(scenario, "after")]);
  }

  async #confirm(scenario: Scenario, before: Run, after: Run): Promise<void> {
    const first = regressions(before, after);
    if (first.size === 0) return;
    const pairs: [Run, Run][] = [[before, after]];
    const count = (name: FollowerName): number =>
      pairs.filter(([, later]) => pairs.every(([earlier]) => regressions(earlier, later).has(name)))
        .length;
    const most = (): number => Math.max(...[...first.keys()].map(count));
    while (most() < CONFIRMATIONS && most() >= pairs.length - 1) {
      const length = Math.min(2, CONFIRMATIONS - most());
      pairs.push(...(await Promise.all(Array.from({ length }, () => this.#pair(scenario)))));
    }
    const texts = [...first].map(([name, text]) => `${name} ${text} in ${count(name)}`);
    const what = `of ${pairs.length} pairs, ${texts.join(", ")}`;
    if (most() < CONFIRMATIONS) {
      this.totals.unconfirmed++;
      return console.log(`RETRY seed ${scenario.seed}: ${what}`);
    }
    this.totals.failures++;
    const warnings = after.log.filter((line) => /\[(WRN|ERR)\]/.test(line)).slice(-LOG_LINES);
    report("FAULT", scenario, what, [
      ...outcomeLines(first.keys(), { before, after }),
      ...warnings,
    ]);
  }

  async #noteLimits(scenario: Scenario, before: Run, after: Run): Promise<void> {
    const flawed = [...before.outcomes].filter(([, outcome]) => defectsOf(outcome).length > 0);
    const names = flawed
      .map(([name]) => name)
      .filter((name) => defectsOf(outcomeOf(after, name)).length > 0);
    this.totals.limits += names.length;
    this.totals.better += flawed.length - names.length;
    if (names.length === 0 || !this.#setup.showsLimits) return;
    const reference = await this.#run(scenario, "nats-server");
    const runs = { before, after, "nats-server": reference };
    report("LIMIT", scenario, "both builds have a defect", outcomeLines(names, runs));
  }
}

function outcomeOf({ outcomes }: Run, name: FollowerName) {
  const outcome = outcomes.get(name);
  if (outcome === undefined) throw new Error(`the run has no ${name}`);
  return outcome;
}

/** A case in which the previous release never copies, or in which nothing is published, would pass whatever the build does. */
function checkIsSound({ outcomes }: Run, mustStart: boolean): void {
  for (const [name, { hadStarted, due }] of outcomes) {
    if (mustStart && !hadStarted) throw new Error(`the ${name} has not started`);
    if (due.length === 0) throw new Error(`the ${name} has had nothing to copy`);
  }
}

/** The followers that are worse, each with its defects. */
function regressions(before: Run, after: Run): Map<FollowerName, string> {
  const found = new Map<FollowerName, string>();
  for (const [name, outcome] of after.outcomes) {
    const defects = regressionsOf(outcomeOf(before, name), outcome);
    if (defects.length > 0) found.set(name, defects.join(" and "));
  }
  return found;
}

function outcomeLines(names: Iterable<FollowerName>, runs: Record<string, Run>): string[] {
  return [...names].flatMap((name) =>
    Object.entries(runs).map(
      ([label, run]) => `${name}, ${label}: ${describe(outcomeOf(run, name))}`,
    ),
  );
}

function report(mark: string, scenario: Scenario, what: string, details: readonly string[]): void {
  const lines = [
    `${mark} seed ${scenario.seed}: ${what}`.trim(),
    JSON.stringify(scenario),
    ...details,
  ];
  console.log(lines.join("\n    "));
}

/** Returns whether no case has failed. */
export async function compare(setup: Setup): Promise<boolean> {
  const comparison = new Comparison(setup);
  const seeds = setup.seeds ?? seedsOf(SEEDS);
  const queue = seeds.values();
  let played = 0;
  // The cases are taken one by one, so that repeats do not wait behind all of them.
  const worker = async (): Promise<void> => {
    for (const seed of queue) {
      await comparison.check(scenarioOf(seed));
      if (++played % 25 === 0)
        console.log(`… ${played} cases after ${Math.round(process.uptime())} s`);
    }
  };
  await Promise.all(Array.from({ length: Math.ceil(MAX_RUNS * 0.7) }, worker));
  const { followers, limits, better, unconfirmed, failures } = comparison.totals;
  console.log(
    `${seeds.length} cases with ${followers} followers: ${failures} cases failed, and ${unconfirmed} did not fail again. ` +
      `${limits} followers have a defect with both builds, and ${better} only with the earlier one`,
  );
  return failures === 0;
}
