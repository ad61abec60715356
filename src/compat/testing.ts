/** `frond/testing`: the helpers for users' tests, and the simulator that older tests import. */
import * as server from "../server/index.ts";
import * as testing from "../testing/index.ts";

export * from "../testing/public.ts";
export type { Server, StartOptions } from "../server/index.ts";
export {
  type Alarm,
  type ClientInput,
  type LineOptions,
  type LinkPair,
  type LinkPairInput,
  Random,
  type Received,
  type RemoteInput,
  type ServerInput,
  type SimClient,
  SimConnection,
  type SimRemote,
  type SimServer,
  type SimSubscription,
  SimulationError,
  type SimulationInput,
  type SwarmReport,
  VirtualClock,
} from "../testing/index.ts";

/** @deprecated Import it from `frond`, or use `testServer`. */
export const startServer: (options?: server.StartOptions) => Promise<server.Server> =
  server.startServer;

/** @deprecated Use `virtualCluster`. */
export const Simulation: typeof testing.Simulation = testing.Simulation;
export type Simulation = testing.Simulation;

/** @deprecated Use `testLeaf`, or `virtualCluster({ leaves: 1 })`. */
export const linkPair: typeof testing.linkPair = testing.linkPair;

/** @deprecated Only `Simulation` and `linkPair` take it. Use `virtualCluster`. */
export const FAST_LINE: testing.LineOptions = testing.FAST_LINE;

export interface SwarmInput extends Pick<
  testing.SwarmInput,
  "seed" | "shape" | "servers" | "unrest" | "log"
> {
  /** Loses a delivery now and then, so that the run must fail. */
  readonly canary?: boolean;
}

/**
 * Runs a random system with random faults on virtual time. Throws if an invariant breaks.
 * @deprecated It tests only Frond itself. Test your own system with `virtualCluster`.
 */
export function runSwarm({ canary = false, ...input }: SwarmInput): testing.SwarmReport {
  return testing.runSwarm(canary ? { ...input, canary: "loss" } : input);
}
