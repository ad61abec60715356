/** The settings of a generated leaf link, and the fixed cases that have failed before. */
import { Random } from "../../../../src/testing/simulator/random.ts";

/** Some faults show only with the largest counts on both sides, so those are the most frequent. */
const SUBSCRIPTIONS = [0, 30, 300, 3000, 10_000, 10_000, 30_000, 30_000, 30_000];

const CHOICES = {
  /** The subscriptions on each side, to which nobody publishes. */
  atHub: SUBSCRIPTIONS,
  atLeaf: SUBSCRIPTIONS,
  /** The server that holds the subscriptions `atHub`. A neighbour is a second leaf of the hub. */
  owner: ["hub", "hub", "hub", "neighbour", "isolated neighbour"],
  kbit: [9.6, 32, 128, 1000, 20_000, 10_000_000],
  roundTrip: [1, 30, 100, 600, 2000, 2000],
  compression: ["off", "off", "s2_auto", "s2_fast"],
  ping: ["5s", "20s", "default"],
  /** With `stream`, the hub stores the spool's messages. `drop` is `no_interest: drop`. */
  spool: ["none", "plain", "stream", "drop"],
  /** Whether the hub subscribes to the spool's subjects before or after its other subscriptions. */
  spoolWanted: ["first", "last"],
  urgent: [false, false, true],
  /** `linger` in seconds, and `max_bandwidth` in bytes per second. 0 leaves the option out. */
  linger: [0, 0, 0, 0, 1, 5],
  maxBandwidth: [0, 0, 0, 0, 2000, 50_000],
  /** The ends that have `linger` and `max_bandwidth`. */
  shaped: ["leaf", "hub", "both"],
  /** The ends that run the newer build. The other end runs the older one. */
  upgraded: ["both", "both", "hub", "leaf"],
} as const;

type Settings = { readonly [Name in keyof typeof CHOICES]: (typeof CHOICES)[Name][number] };

/** The seed also chooses the subjects of the subscriptions, and the servers' random delays. */
export type Scenario = Settings & { readonly seed: number };

export function scenarioOf(seed: number): Scenario {
  const random = new Random(seed);
  const chosen = Object.entries(CHOICES).map(([name, all]) => [name, random.pick<unknown>(all)]);
  return { seed, ...Object.fromEntries(chosen) } as Scenario;
}

const TWO_LONG_LISTS = {
  atHub: 30_000,
  atLeaf: 30_000,
  owner: "hub",
  kbit: 1000,
  roundTrip: 600,
  compression: "off",
  ping: "default",
  spool: "stream",
  spoolWanted: "first",
  urgent: false,
  linger: 0,
  maxBandwidth: 0,
  shaped: "leaf",
  upgraded: "both",
} as const;

const THIN_LINE = {
  ...TWO_LONG_LISTS,
  seed: 987,
  owner: "neighbour",
  kbit: 9.6,
  roundTrip: 100,
  compression: "s2_auto",
  ping: "5s",
  spoolWanted: "last",
  urgent: true,
} as const;

/**
 * Scenarios that have failed. Each states its settings, because a change to `CHOICES` gives every seed
 * other ones. A failure prints its scenario, to be added here.
 */
export const FIXED: readonly Scenario[] = [
  // Both ends hold their PONGs and run out of PINGs. With 0.11.0 they stop, or send line by line.
  THIN_LINE,
  { ...TWO_LONG_LISTS, seed: 1036, compression: "s2_auto", ping: "5s", spool: "drop" },
  { ...TWO_LONG_LISTS, seed: 1453, owner: "neighbour", roundTrip: 2000, urgent: true },
  // The upgraded end must finish although a hub of 0.11.0 has stopped.
  { ...THIN_LINE, upgraded: "leaf" },
];
