/** The test tools that Frond's own tests use: the simulator, a fault proxy and test servers. */
export { VirtualClock, type Alarm } from "./simulator/clock.ts";
export { Random } from "./simulator/random.ts";
export {
  Simulation,
  SimulationError,
  type ServerInput,
  type SimulationInput,
} from "./simulator/simulation.ts";
export {
  testCluster,
  testLeaf,
  testServer,
  type After,
  type TestLeafOptions,
  type TestLink,
} from "./servers/servers.ts";
export { FaultProxy, type FaultProxyOptions } from "./servers/fault-proxy.ts";
export { linkPair, type LinkPair, type LinkPairInput } from "./simulator/link-pair.ts";
export { countWork, measureSteps } from "./checks/work-counter.ts";
export { FAST_LINE, type LineOptions, SimConnection } from "./simulator/network.ts";
export { type SimServer } from "./simulator/sim-server.ts";
export { type RemoteInput, type SimRemote } from "./simulator/sim-remote.ts";
export {
  type ClientInput,
  type Received,
  type SimClient,
  type SimSubscription,
} from "./simulator/sim-client.ts";
export { type Server, startServer, type StartOptions } from "../server/index.ts";
