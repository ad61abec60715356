/** Draws a system from a seed: its topology, logins, permissions, isolation and subscriptions. */
import { Random } from "../../../../src/testing/simulator/random.ts";

/** `config` has users in the configuration. The others are the resolvers of operator mode. */
const MODES = ["config", "full", "memory", "cache", "url"] as const;
type Mode = (typeof MODES)[number];

/** Account B imports the subjects `a.>` of account A as `b.>`. */
type AccountName = "A" | "B";

/** An entry is `subject` or `subject queue`. An empty `allow` permits everything. */
export interface Rules {
  readonly allow: string[];
  readonly deny: string[];
}

export interface User {
  readonly name: string;
  readonly account: AccountName;
  readonly publish: Rules;
  readonly subscribe: Rules;
}

/** A leaf node or leaf cluster. All its members link to one hub cluster, as one user. */
export interface Site extends User {
  readonly denyImports: string[];
  readonly denyExports: string[];
  readonly requestsIsolation: boolean;
}

export interface Node {
  readonly name: string;
  /** The hub cluster that it is a member of, or that it links to. */
  readonly cluster: string;
  /** Both are null for a hub server. */
  readonly site: Site | null;
  readonly hub: Node | null;
}

export interface Client extends User {
  readonly node: Node;
  readonly isWebSocket: boolean;
  /** The subscribe permissions after a reload. */
  readonly reloaded: Rules;
  readonly subs: readonly { readonly pattern: string; readonly queue: string }[];
}

export interface Scenario {
  readonly mode: Mode;
  readonly isolate: boolean;
  /** Account A has dedicated routes. */
  readonly isPinned: boolean;
  /** The `permissions` of the hub's `cluster` block. */
  readonly routes: { readonly import: Rules; readonly export: Rules } | null;
  /** Hub servers come first. */
  readonly nodes: readonly Node[];
  readonly clients: readonly Client[];
}

/** All subjects of these tokens, up to a length. */
export function subjectsOf(tokens: readonly string[], length: number): string[] {
  if (length === 0) return [];
  const tails = subjectsOf(tokens, length - 1);
  return tokens.flatMap((token) => [token, ...tails.map((tail) => `${token}.${tail}`)]);
}

const many = <T>(length: number, make: (i: number) => T): T[] =>
  Array.from({ length }, (_, i) => make(i));

function pattern(random: Random): string {
  const head = many(random.pick([0, 1, 1, 1, 2]), () => random.pick(["a", "a", "b", "*"]));
  return [...head, random.pick(["a", "b", "*", "*", ">", ">"])].join(".");
}

const patterns = (random: Random, chance: number): string[] =>
  random.chance(chance) ? many(random.between(1, 2), () => pattern(random)) : [];

const rules = (random: Random, chance: number): Rules => ({
  allow: patterns(random, chance),
  deny: patterns(random, chance),
});

function subscribeRules(random: Random): Rules {
  const { allow, deny } = rules(random, 0.4);
  const withQueue = (entry: string): string => (random.chance(0.15) ? `${entry} q1` : entry);
  return { allow: allow.map(withQueue), deny: deny.map(withQueue) };
}

function site(random: Random, name: string): Site {
  return {
    name,
    account: random.chance(0.8) ? "A" : "B",
    publish: rules(random, 0.2),
    subscribe: rules(random, 0.3),
    denyImports: patterns(random, 0.15),
    denyExports: patterns(random, 0.15),
    requestsIsolation: random.chance(0.2),
  };
}

function client(random: Random, name: string, node: Node): Client {
  const subscribe = subscribeRules(random);
  // Patterns close to a rule's entries are the most likely to be judged wrongly.
  const near = [...subscribe.allow, ...subscribe.deny]
    .map((entry) => entry.replace(/ .*/, ""))
    .flatMap((entry) => [entry, entry.replace(/[^.]+$/, ">")]);
  return {
    name,
    node,
    account: node.site?.account ?? (random.chance(0.8) ? "A" : "B"),
    isWebSocket: random.chance(0.2),
    publish: rules(random, 0.15),
    subscribe,
    reloaded: random.chance(0.5) ? subscribeRules(random) : subscribe,
    subs: many(random.between(1, 4), () => ({
      pattern: near.length > 0 && random.chance(0.5) ? random.pick(near) : pattern(random),
      queue: random.pick(["", "", "", "q1", "q2"]),
    })),
  };
}

export function scenarioOf(seed: number): Scenario {
  const random = new Random(seed).fork();
  const hasRouteRules = random.chance(0.15);
  const clusters = hasRouteRules || random.chance(0.6) ? ["east"] : ["east", "west"];
  const hubs = clusters.flatMap((cluster) =>
    many(hasRouteRules ? 2 : random.between(1, 2), (i) => ({
      name: `${cluster}${i}`,
      cluster,
      site: null,
      hub: null,
    })),
  );
  const leaves = many(hasRouteRules ? 0 : random.pick([0, 2, 2, 3]), (i) => {
    const [own, cluster] = [site(random, `site${i}`), random.pick(clusters)];
    return many(random.pick([1, 1, 2]), (k) => ({
      name: `${own.name}-${k}`,
      cluster,
      site: own,
      hub: random.pick(hubs.filter((hub) => hub.cluster === cluster)),
    }));
  });
  const nodes = [...hubs, ...leaves.flat()];
  return {
    mode: MODES[seed % MODES.length] as Mode,
    isolate: random.chance(0.5),
    isPinned: random.chance(0.2),
    routes: hasRouteRules ? { import: rules(random, 0.5), export: rules(random, 0.5) } : null,
    nodes,
    // Each server has a client, so that every link carries messages.
    clients: many(nodes.length + 2, (i) =>
      client(random, `client${i}`, nodes[i] ?? random.pick(nodes)),
    ),
  };
}
