/** Implements the conditions of `server.ready` for cluster members and gateways. */
import { membersFault } from "../../monitoring/index.ts";
import type { FrondServer } from "../server.ts";
import { until } from "../../runtime/program/ready.ts";

/** Resolves when the cluster has `wanted` servers, this one included. */
export function membersReady(server: FrondServer, wanted: number, timeout: number): Promise<void> {
  return until(server, timeout, "MEMBERS_MISSING", () =>
    membersFault(server.monitorState(), wanted),
  );
}

/** Resolves when outbound gateways reach `wanted` clusters, this one included. */
export function clustersReady(server: FrondServer, wanted: number, timeout: number): Promise<void> {
  return until(server, timeout, "LINKS_DOWN", () => {
    const count = server.engine.cluster.gateways.outbound.size + 1;
    if (count >= wanted) return null;
    const down = server.gateways.views
      .filter(({ state }) => state !== "up")
      .map(({ name, lastError, state }) => `; no gateway to ${name} (${lastError || state})`);
    return `the super-cluster has ${count} of ${wanted} clusters${down.join("")}`;
  });
}
