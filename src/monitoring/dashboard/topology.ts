/** Arranges the known servers as a tree around this one, small enough to draw. */
import { each, sorted, type Task } from "../../core/index.ts";
import type { FleetServer } from "./fleet.ts";
import { compareNames, SEVERITY } from "./paging.ts";
import { addFlows } from "./rates.ts";
import type { LinkRow, TopologyNode } from "./views.ts";

/** The most children that are drawn for a node, by its depth. Deeper nodes are only counted. */
const MAX_CHILDREN = [12, 4, 3];

interface Branch extends Omit<TopologyNode, "children" | "more"> {
  readonly children: Branch[];
  readonly parent: Branch | null;
  /** The most severe state in this subtree. */
  worst: number;
}

type Edge = Pick<TopologyNode, "name" | "kind" | "key" | "level" | "status" | "rates">;

/** Each server appears once, on a shortest path. Links that are not up always appear. */
export function* topology(self: FleetServer, others: readonly FleetServer[]): Task<TopologyNode> {
  const byName = new Map(others.map((server) => [server.name, server]));
  const placed = new Set([self.name]);
  const clusters = new Set([self.cluster]);
  const root = branch(plainEdge(self.name, "self"), self.cluster, null);
  const queue = [root];
  for (const parent of queue) {
    const edges =
      parent.kind === "gateway"
        ? others.filter((one) => one.cluster === parent.name).map(memberEdge)
        : yield* merged((parent === root ? self : byName.get(parent.name))?.links ?? []);
    yield* each(edges, (edge) => {
      const seen = edge.kind === "gateway" ? clusters : placed;
      const isNew = !seen.has(edge.name);
      if (!isNew && edge.level === "up" && parent !== root) return;
      const cluster = edge.kind === "gateway" ? "" : (byName.get(edge.name)?.cluster ?? "");
      const child = branch({ ...edge, key: parent === root ? edge.key : null }, cluster, parent);
      parent.children.push(child);
      if (!isNew || edge.level === "down" || edge.level === "off") return;
      seen.add(edge.name);
      queue.push(child);
    });
    yield;
  }
  return yield* pruned(root, 0);
}

function plainEdge(name: string, kind: Edge["kind"]): Edge {
  return { name, kind, key: null, level: "up", status: "", rates: null };
}

const memberEdge = ({ name }: FleetServer): Edge => plainEdge(name, "member");

function branch(edge: Edge, cluster: string, parent: Branch | null): Branch {
  const worst = SEVERITY[edge.level];
  for (let above = parent; above !== null && above.worst > worst; above = above.parent)
    above.worst = worst;
  return { ...edge, cluster, children: [], parent, worst };
}

/** Joins the links that lead to the same server and are in the same state. */
function* merged(links: readonly LinkRow[]): Task<Edge[]> {
  const edges = new Map<string, Edge>();
  yield* each(links, ({ name, kind, key, level, status, rates }) => {
    const id = `${kind} ${level} ${name}`;
    const known = edges.get(id);
    const edge = known ?? { name, kind, key, level, status, rates: null };
    edges.set(id, { ...edge, rates: addFlows(edge.rates, rates) });
  });
  return [...edges.values()];
}

function* pruned(from: Branch, depth: number): Task<TopologyNode> {
  const { name, kind, key, level, status, cluster, rates } = from;
  // Hubs, members and gateways are few, and matter more than one leaf node of many.
  const rank = (one: Branch): number => 2 * one.worst + (one.kind === "leaf" ? 1 : 0);
  const all = yield* sorted(
    from.children,
    (a, b) => rank(a) - rank(b) || compareNames(a.name, b.name),
  );
  const max = MAX_CHILDREN[depth] ?? 0;
  const hubs = all.filter((one) => one.kind !== "leaf").slice(0, max);
  const leaves = all.filter((one) => one.kind === "leaf");
  const shown = new Set([
    ...hubs,
    ...leaves.slice(0, leaves.length > max ? Math.ceil(max / 2) : max),
  ]);
  const children: TopologyNode[] = [];
  for (const child of [...shown].sort((a, b) => compareNames(a.name, b.name)))
    children.push(yield* pruned(child, depth + 1));
  const hidden = all.filter((one) => !shown.has(one));
  const down = hidden.filter((one) => one.worst === SEVERITY.down).length;
  const more = { count: hidden.length, down };
  return { name, kind, key, level, status, cluster, rates, children, more };
}
