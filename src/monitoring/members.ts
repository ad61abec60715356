/** Reports the other cluster members by server, whereas `/routez` reports by connection. */
import type { Member, RouteOptions } from "../core/index.ts";
import { dated, roundTrip, uptime } from "./formats.ts";
import { type JsonObject, omit } from "./json.ts";
import type { MonitorState } from "./state.ts";

/**
 * Checks that `wanted` servers, including this one, are fully connected. Returns a problem or null.
 */
export function membersFault({ engine, routeDials }: MonitorState, wanted: number): string | null {
  const { route } = engine.options;
  if (route === null) return wanted <= 1 ? null : "this server is not in a cluster";
  const connected = [...engine.cluster.members].filter((member) => member.isComplete(route));
  if (connected.length + 1 >= wanted) return null;
  const names = connected.map(({ name }) => name).join(", ");
  const failing = failingRoutes(routeDials);
  const others = names === "" ? "" : `, with ${names}`;
  const why = failing === "" ? "" : `; ${failing}`;
  return `the cluster has ${connected.length + 1} of ${wanted} members${others}${why}`;
}

/** Names the addresses whose last dial has failed, with the errors. "" if there is none. */
export function failingRoutes(dials: MonitorState["routeDials"]): string {
  const failing = dials
    .filter(({ lastError }) => lastError !== "")
    .map(({ address, lastError }) => `${address} (${lastError})`);
  return failing.length === 0 ? "" : `no route to ${[...new Set(failing)].join(", ")}`;
}

export function membersView(state: MonitorState): JsonObject | undefined {
  const { engine, routeDials } = state;
  const { route, clusterName } = engine.options;
  if (route === null) return undefined;
  return {
    name: clusterName,
    members: [...engine.cluster.members].map((member) => entry(state, member, route)),
    dialled: routeDials.map(({ address, isConfigured, account, attempts, lastError }) => ({
      address,
      is_configured: isConfigured,
      account: omit(account),
      attempts,
      last_error: omit(lastError),
    })),
  };
}

function entry(state: MonitorState, member: Member, options: RouteOptions): JsonObject {
  const { routes } = member;
  const sum = (of: (link: (typeof routes)[number]) => number): number =>
    routes.reduce((total, link) => total + of(link), 0);
  const first = routes[0];
  return {
    name: member.name,
    id: member.id,
    state: member.isComplete(options) ? "up" : "handshake",
    since: first === undefined ? undefined : dated(state, Math.min(...routes.map((r) => r.opened))),
    ip: first?.host,
    connections: routes.length,
    accounts: omit([...member.dedicated.keys()]),
    rtt: first === undefined ? undefined : roundTrip(first.rtt),
    compression: omit(first?.route?.compression ?? ""),
    idle: uptime(state.now - Math.max(...routes.map((link) => link.lastActivity))),
    pending_bytes: sum((link) => link.queued + link.out.bytes),
    in: { msgs: sum((link) => link.inMsgs), bytes: sum((link) => link.inBytes) },
    out: { msgs: sum((link) => link.outMsgs), bytes: sum((link) => link.outBytes) },
  };
}
