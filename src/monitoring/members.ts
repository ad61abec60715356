/** The other members of the cluster, as one sees them: by server, and not by connection as `/routez` has them. */
import type { Member, RouteOptions } from "../core/index.ts";
import { dated, roundTrip, uptime } from "./formats.ts";
import { type JsonObject, omit } from "./json.ts";
import type { MonitorState } from "./state.ts";

/** What is missing until the cluster has `wanted` servers, this one included, each with all its connections; null: nothing. */
export function membersFault({ engine, routeDials }: MonitorState, wanted: number): string | null {
  const { route } = engine.options;
  if (route === null) return wanted <= 1 ? null : "this server is in no cluster";
  const there = [...engine.cluster.members].filter((member) => member.isComplete(route));
  if (there.length + 1 >= wanted) return null;
  const names = there.map(({ name }) => name).join(", ");
  const failing = routeDials
    .filter(({ lastError }) => lastError !== "")
    .map(({ address, lastError }) => `${address} (${lastError})`);
  const others = names === "" ? "" : `, with ${names}`;
  const why = failing.length === 0 ? "" : `; no route to ${[...new Set(failing)].join(", ")}`;
  return `the cluster has ${there.length + 1} of ${wanted} members${others}${why}`;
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
