/** The settings and the faults of a generated case. */
import { Random } from "../../../src/testing/simulator/random.ts";

/** Versions of nats-server, and the previous release of Frond. From 2.14 on, sourcing has more rules to test. */
const ORIGINS = ["2.10", "2.11", "2.12", "2.14", "2.14", "2.15", "2.15", "frond"] as const;

/** The kinds of links in each place of the origin. `topology.ts` draws the places. */
const LINKS = {
  hub: ["target"],
  leaf: ["target"],
  import: ["target"],
  cluster: ["target", "target", "route"],
  "cluster of leaves": ["target", "target", "route"],
  "extending cluster": ["target", "uplink", "uplink", "uplink", "route"],
} as const;

type Side = "origin" | "target";

export type OriginName = (typeof ORIGINS)[number];
type Place = keyof typeof LINKS;
export type LinkName = (typeof LINKS)[Place][number];

/** `line.ts` describes the faults of a link. */
type Cause =
  | { kind: "outage" | "held line"; link: LinkName }
  | { kind: "reset"; link: LinkName; ends: "both" | "dialler" | "listener" }
  | { kind: "restart"; side: Side; signal: "SIGKILL" | "SIGTERM" }
  | { kind: "lost leader"; how: "killed" | "frozen" | "steps down" }
  | { kind: "recreated streams" }
  /** The store is copied when the fault begins, and put back when it ends. */
  | { kind: "restored store"; side: Side };

/** Both times are in seconds. */
export type Fault = Cause & { at: number; seconds: number };

export interface Scenario {
  readonly seed: number;
  readonly origin: OriginName;
  readonly place: Place;
  /** The bystanders: where a client subscribes to `>`, and where another leaf node comes and goes. */
  readonly subscriber: Side | "none";
  readonly visitor: Side | "none";
  /** Of the target's link, in milliseconds. */
  readonly roundTrip: number;
  /** The member that leads the streams at the start. A target below the cluster links to member 0. */
  readonly leader: number;
  readonly faults: readonly Fault[];
}

type Range = readonly [low: number, high: number];
/** The seconds of a fault. Consumers and followers time out after 10 s, an election takes up to 9 s, and a delay counts from 15 s more. */
const RANGES: readonly Range[] = [
  [1, 9],
  [1, 9],
  [10, 33],
  [34, 40],
  [34, 40],
];

const isCluster = (place: Place): boolean => place.includes("cluster");

export function scenarioOf(seed: number): Scenario {
  const [random, forFaults] = [new Random(seed).part(0), new Random(seed).part(1)];
  const origin = random.pick(ORIGINS);
  const places = (Object.keys(LINKS) as Place[]).filter(
    (place) => origin !== "frond" || !isCluster(place),
  );
  // A place with more kinds of links has more combinations of faults, so it gets more cases.
  const place = random.pick(places.flatMap((one) => [...new Set(LINKS[one])].map(() => one)));
  return {
    seed,
    origin,
    place,
    subscriber: random.pick(["none", "none", "origin", "target", "target"]),
    visitor: random.pick(["none", "none", "origin", "target"]),
    roundTrip: random.pick([2, 20, 100, 600]),
    leader: random.below(3),
    faults: withRestore(new Random(seed).part(2), place, faultsOf(forFaults, place)),
  };
}

/** A restore has a generator of its own, so that it changes no other fault of a seed. */
function withRestore(random: Random, place: Place, faults: Fault[]): Fault[] {
  if (!random.chance(0.25) || faults.some(({ kind }) => kind === "recreated streams"))
    return faults;
  const side = isCluster(place) ? "target" : random.pick(["origin", "origin", "target"] as const);
  const [at, seconds] = [2.5 + random.below(6), random.between(3, 15)];
  return [...faults, { kind: "restored store", side, at, seconds }];
}

function faultsOf(random: Random, place: Place): Fault[] {
  const faults: Fault[] = [];
  // Messages are published at whole seconds.
  let at = 2.5;
  // Most faults of a case have similar lengths, because only two long ones overlap for long.
  const usual = random.pick(RANGES);
  for (let left = random.pick([1, 2, 2, 3, 3]); left > 0; left--) {
    // Most cases begin on a link, so that the other faults happen while it is down.
    const isOnLink = faults.length === 0 && random.chance(0.75);
    const cause = isOnLink ? linkCause(random, place) : anyCause(random, place);
    const seconds = secondsOf(random, cause, random.chance(0.7) ? usual : random.pick(RANGES));
    faults.push({ ...cause, at, seconds });
    at += random.chance(0.8) ? random.below(Math.min(seconds, 4) + 1) : seconds + random.below(4);
  }
  return faults;
}

function linkCause(random: Random, place: Place): Cause {
  return { kind: random.pick(["outage", "outage", "held line"]), link: random.pick(LINKS[place]) };
}

function anyCause(random: Random, place: Place): Cause {
  if (isCluster(place) && random.chance(0.5))
    return {
      kind: "lost leader",
      how: random.pick(["killed", "killed", "killed", "frozen", "steps down"]),
    };
  const link = random.pick(LINKS[place]);
  const signal = random.pick(["SIGKILL", "SIGTERM"] as const);
  return random.pick<Cause>([
    { kind: "outage", link },
    { kind: "outage", link },
    { kind: "held line", link },
    { kind: "reset", link, ends: "both" },
    { kind: "reset", link, ends: random.pick(["dialler", "listener"]) },
    { kind: "restart", side: "origin", signal },
    { kind: "restart", side: "target", signal },
    { kind: "recreated streams" },
  ]);
}

function secondsOf(random: Random, cause: Cause, [low, high]: Range): number {
  if (cause.kind === "recreated streams") return 0;
  if (cause.kind === "reset" && cause.ends === "both") return 0;
  if (cause.kind === "lost leader" && cause.how === "steps down") return 0;
  if (cause.kind === "restart") return random.pick([0, 1, 3, 12]);
  return random.between(low, high);
}
