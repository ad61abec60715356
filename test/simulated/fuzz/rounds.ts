/**
 * The run loop of the fuzzers that use a real server. Each round has its own seed and server, so a
 * failed round replays alone.
 */
import { Random } from "../../../src/testing/simulator/random.ts";
import { seedsOf } from "../../support/seeds.ts";

export interface Round {
  readonly random: Random;
  /** Takes each line of the server's log. An internal error fails the round. */
  readonly log: (line: string) => void;
  /** Starts a case, whose input a failure prints. Throws if the previous case logged an internal error. */
  readonly begin: (input: string) => void;
  /** Counts an outcome, so that a test can check that its input gets past the validation. */
  readonly count: (outcome: string) => void;
}

type Counts = Record<string, number>;
type Play = (round: Round) => Promise<void>;

const MAX_PRINTED_INPUT = 8000;

/** Plays `rounds` rounds at the scale 1, and returns the counts of `rounds`, `cases` and each outcome. */
export async function runRounds(rounds: number, play: Play): Promise<Counts> {
  const counts: Counts = {};
  for (const seed of seedsOf(rounds)) await playRound(seed, play, counts);
  return counts;
}

async function playRound(seed: number, play: Play, counts: Counts): Promise<void> {
  const errors: string[] = [];
  let input = "";
  const report = (): string =>
    [
      `Replay with FROND_SEED=${seed} FROND_SCALE=0`,
      `Last input: ${input.slice(0, MAX_PRINTED_INPUT)}`,
      ...errors.slice(0, 3),
    ].join("\n");
  const count = (outcome: string): void => {
    counts[outcome] = (counts[outcome] ?? 0) + 1;
  };
  const check = (): void => {
    if (errors.length > 0) throw new Error("the server had an internal error");
  };
  const log = (line: string): void => {
    if (/internal error/i.test(line)) errors.push(line);
  };
  const begin = (next: string): void => {
    check();
    input = next;
    count("cases");
  };
  // The test runner reports an uncaught exception at once, and without the seed.
  const uncaught = (error: unknown): void => {
    errors.push(`Uncaught: ${error instanceof Error ? error.stack : String(error)}`);
    console.error(report());
  };
  process.on("uncaughtExceptionMonitor", uncaught).on("unhandledRejection", uncaught);
  try {
    count("rounds");
    await play({ random: new Random(seed).fork(), log, begin, count });
    check();
  } catch (cause) {
    throw new Error(report(), { cause });
  } finally {
    process.off("uncaughtExceptionMonitor", uncaught).off("unhandledRejection", uncaught);
  }
}
