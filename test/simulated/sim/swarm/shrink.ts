/**
 * Shrinks a failing run by removing features, faults, servers and steps while it still fails in the
 * same way.
 */
import { SimulationError } from "../../../../src/testing/simulator/simulation.ts";
import type { SwarmInput, SwarmOutcome } from "./swarm.ts";

/** The maximum number of replays spent on shrinking. */
const MAX_RUNS = 150;
const MAX_LINES = 40;

type Play = (input: SwarmInput) => SwarmOutcome;

/** Returns the error of the shortest failing run found, with its history and replay command. */
export function shrink(failed: SwarmOutcome, play: Play): SimulationError {
  return new Shrinker(failed, play).run();
}

class Shrinker {
  readonly #play: Play;
  readonly #first: SwarmOutcome;
  readonly #kind: string;
  #best: SwarmOutcome;
  #runs = 0;

  constructor(failed: SwarmOutcome, play: Play) {
    this.#play = play;
    this.#first = this.#best = failed;
    this.#kind = kindsOf(failed.error)[0] ?? "";
  }

  run(): SimulationError {
    for (let servers = 1; servers < this.#best.report.servers; servers++)
      if (this.#fails({ servers })) break;
    this.#cutSteps();
    for (const part of this.#best.parts)
      this.#fails({ without: [...(this.#best.input.without ?? []), part] });
    this.#cutSteps();
    return this.#error();
  }

  /** Plays the best run with a change, which is kept if the run still fails in the same way. */
  #fails(change: Partial<SwarmInput>): boolean {
    if (this.#runs >= MAX_RUNS) return false;
    this.#runs++;
    const outcome = this.#play({ ...this.#best.input, ...change });
    if (!kindsOf(outcome.error).includes(this.#kind)) return false;
    this.#best = outcome;
    return true;
  }

  /** Tries removing ranges of steps, halving the range size down to single steps. */
  #cutSteps(): void {
    for (let size = this.#best.steps.length; size >= 1; size = Math.floor(size / 2)) {
      for (let at = 0; at < this.#best.steps.length;) {
        const { steps } = this.#best;
        const left = [...steps.slice(0, at), ...steps.slice(at + size)];
        if (!this.#fails({ steps: left })) at += size;
      }
    }
  }

  #error(): SimulationError {
    const { input, error, history, steps } = this.#best;
    const { seed, log: _, ...rest } = input;
    const shown = history.slice(-MAX_LINES);
    const text = [
      `${steps.length} of ${this.#first.steps.length} steps are enough, after ${this.#runs} runs:`,
      ...(shown.length < history.length ? [`(${history.length - shown.length} before)`] : []),
      ...shown,
      `see it again: npm run sim -- --replay '${JSON.stringify({ seed, ...rest })}'`,
    ];
    const faults = error instanceof SimulationError ? error.faults : [String(error?.stack)];
    return new SimulationError(seed, faults, text);
  }
}

/** The failure messages, without the names and numbers that differ between runs. */
function kindsOf(error: Error | null): readonly string[] {
  if (error === null) return [];
  const texts = error instanceof SimulationError ? error.faults : [error.message];
  return texts.map((text) => text.replace(/"[^"]*"|[\d.]+/g, ""));
}
