/** The settings of a generated mirror or source, and the fixed cases that have failed before. */
import { Random } from "../../../../src/testing/simulator/random.ts";

const CHOICES = {
  kind: ["mirror", "source"],
  /** The end of the slow line that has the origin. The other end has the target. */
  origin: ["hub", "site"],
  /** The end whose stream is on a further leaf node, behind a fast line. */
  secondHop: ["none", "none", "origin", "target"],
  retention: ["limits", "limits", "workqueue"],
  /** Whether the user has created the consumer. */
  isNamed: [false, false, true],
  kbit: [9.6, 9.6, 32, 64, 128, 256, 1000],
  roundTrip: [20, 200, 600, 2000, 3000],
  /** In bytes. With `mixed`, each message has one of these sizes that the line can carry in time. */
  size: [100, 1000, 8000, 24_000, 131_072, 400_000, 1_000_000, "mixed"],
  minutes: [5, 10, 20, 60],
  /** The share of the time that the data needs, as far as the size and the limits of a case allow. */
  load: [0.1, 0.3, 0.45, 0.45, 1.2],
  /** A `backlog` is there at the start. `steady` data is published during the first quarter of the time. */
  arrival: ["backlog", "backlog", "steady"],
  /** `plan.ts` describes the outages. */
  outage: ["none", "none", "none", "reset", "unseen reset", "silence", "short contacts"],
  /** The direction of plain messages that take a fifth of the line, compared with that of the copies. */
  traffic: ["none", "none", "same", "opposite", "both"],
  /** The seconds between the connects of other leaf nodes to the hub. 0 means that none connects. */
  visits: [0, 0, 1, 6],
  /** The subjects that both ends list in `urgent`: those of the plain messages, or of the stream. */
  urgent: ["none", "none", "traffic", "stream"],
  /** `max_bandwidth` as a share of the line, and `linger` in seconds. 0 leaves the option out. */
  bandwidthShare: [0, 0, 0.5],
  linger: [0, 0, 0, 5],
  compression: ["off", "s2_auto"],
  /** The ends that run the newer build. The other end runs the older one. */
  upgraded: ["both", "both", "target"],
} as const;

export const SIZES = CHOICES.size.filter((size) => size !== "mixed");

type Settings = { readonly [Name in keyof typeof CHOICES]: (typeof CHOICES)[Name][number] };

/** The seed also chooses the messages, the time of an outage, and the servers' random delays. */
export type Scenario = Settings & { readonly seed: number };

export function scenarioOf(seed: number): Scenario {
  const random = new Random(seed);
  const chosen = Object.entries(CHOICES).map(([name, all]) => [name, random.pick<unknown>(all)]);
  return { seed, ...Object.fromEntries(chosen) } as Scenario;
}

const OBJECT_CHUNKS = {
  seed: 1,
  kind: "mirror",
  origin: "hub",
  secondHop: "none",
  retention: "limits",
  isNamed: false,
  kbit: 64,
  roundTrip: 200,
  size: 131_072,
  minutes: 5,
  load: 0.45,
  arrival: "backlog",
  outage: "none",
  traffic: "none",
  visits: 0,
  urgent: "none",
  bandwidthShare: 0,
  linger: 0,
  compression: "s2_auto",
  upgraded: "both",
} as const;

const FROM_A_SITE = { ...OBJECT_CHUNKS, kind: "source", origin: "site" } as const;

/**
 * Scenarios that have failed. Each states its settings, because a change to `CHOICES` gives every seed
 * other ones. A failure prints its scenario, to be added here.
 */
export const FIXED: readonly Scenario[] = [
  // One message takes longer than the origin may be silent.
  OBJECT_CHUNKS,
  // Other leaf nodes connect while a message is on the line.
  { ...FROM_A_SITE, size: 24_000, visits: 6 },
  // Heartbeats name a flow control request whose answer is still on its way.
  { ...FROM_A_SITE, retention: "workqueue", kbit: 32, roundTrip: 600, size: 1000 },
  // An outage holds back the subscription to the deliver subject, and the origin deletes the consumer.
  { ...OBJECT_CHUNKS, seed: 213, kbit: 32, size: 1000, load: 0.1, outage: "silence" },
  // A flow control response and an echo reach the origin together, so no heartbeat separates their effects.
  {
    ...FROM_A_SITE,
    seed: 1146,
    retention: "workqueue",
    kbit: 1000,
    roundTrip: 600,
    size: 400_000,
    load: 0.3,
    traffic: "both",
    visits: 1,
    compression: "off",
    upgraded: "target",
  },
];
