/** What `import … from "frond/testing"` gives. Kept by semver; `api/testing.d.ts` is its snapshot. */
export {
  testCluster,
  testLeaf,
  testServer,
  type After,
  type TestLeafOptions,
  type TestLink,
} from "./servers/servers.ts";
export { FaultProxy, type FaultProxyOptions } from "./servers/fault-proxy.ts";
export {
  virtualCluster,
  type VirtualClient,
  type VirtualCluster,
  type VirtualClusterOptions,
  type VirtualMessage,
  type VirtualServer,
} from "./simulator/virtual-cluster.ts";
