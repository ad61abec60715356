/** Generates the system for a random run: servers, links, accounts, users, rules and clients. */
import type {
  AccountSpec,
  LeafOptions,
  Permissions,
  Shaping,
  SubjectRules,
} from "../../../../src/core/index.ts";
import { Crossings, CROSSING_USERS, drawSharing } from "./shared-accounts.ts";
import type { TestUser } from "../../../../src/testing/fixtures.ts";
import type { LineOptions } from "../../../../src/testing/simulator/network.ts";
import type { Random } from "../../../../src/testing/simulator/random.ts";
import type { SimClient } from "../../../../src/testing/simulator/sim-client.ts";
import type { RemoteInput } from "../../../../src/testing/simulator/sim-remote.ts";
import type { SimServer } from "../../../../src/testing/simulator/sim-server.ts";
import type { Simulation } from "../../../../src/testing/simulator/simulation.ts";

/** Each feature with its probability. Runs without some features test the others more deeply. */
export const FEATURES = {
  queues: 0.7,
  permissions: 0.4,
  accounts: 0.4,
  /** Accounts that import from each other and have their own leaf links. */
  sharing: 0.5,
  /** Requests, and services that may only answer (`allow_responses`). */
  requests: 0.5,
  mappings: 0.4,
  /** Random `pending_policy` and buffer limits for leaf links. */
  policies: 0.4,
  tls: 0.3,
  compression: 0.4,
  "slow logins": 0.4,
  /** `urgent`, `linger` and `max_bandwidth` on leaf links. */
  shaping: 0.4,
} as const;
export type Feature = keyof typeof FEATURES;

export type Shape = "star" | "chain" | "twoHubs" | "tree";
const SIZES: Readonly<Record<Exclude<Shape, "tree">, number>> = { star: 3, chain: 4, twoHubs: 3 };

export const SUBJECTS = "a b a.a a.b b.a b.b a.a.a a.b.a b.a.b ü ü.a".split(" ");
const PATTERNS = [...SUBJECTS, ..."* > a.* a.> *.a b.> *.* a.*.a *.b.> ü.>".split(" ")];
const DENIES = ["a.>", "b", "ü.>", "b.>", "a.a", "*.b"];
const ALLOWS = [["a.>", "a"], ["b.>", "b", "ü"], ["*"], ["a.>", "b.>"]];
const QUEUES = ["q1", "q2"];
const S2_MODES = ["accept", "s2_auto", "s2_fast", "s2_better", "s2_uncompressed", "off"];

const UNLIMITED = { maxConnections: -1, maxLeafNodes: -1, maxSubscriptions: -1, maxPayload: -1 };
/** What is sent to `m.x` arrives as `b.x`. */
const MAPPED: AccountSpec = {
  name: "$G",
  label: "$G",
  limits: UNLIMITED,
  exports: [],
  imports: [],
  msgTrace: null,
  mappings: [
    {
      source: "m.*",
      destinations: [{ subject: "b.{{wildcard(1)}}", weight: 100, cluster: "" }],
    },
  ],
};

const EVERYTHING: SubjectRules = { allow: null, deny: [] };
/** A user that may only send one response to each request. */
const SERVICE: TestUser = {
  account: "$G",
  permissions: {
    publish: { allow: ["nothing"], deny: [] },
    subscribe: EVERYTHING,
    responses: { max: 1, expires: 60_000 },
  },
};

export function isService(client: SimClient): boolean {
  return client.input.user === "service";
}

export class System {
  readonly features: ReadonlySet<Feature>;
  /** The shared accounts, or null if the run does not use that feature. */
  readonly crossings: Crossings | null;
  readonly #sim: Simulation;

  /** Each server has its own generator, so removing servers leaves the others unchanged. */
  constructor(
    sim: Simulation,
    random: Random,
    input: { features: ReadonlySet<Feature>; shape: Shape; servers: number | null },
  ) {
    const { features, shape } = input;
    this.#sim = sim;
    this.features = features;
    this.crossings = features.has("sharing") ? new Crossings(sim) : null;
    const size = shape === "tree" ? random.between(2, 12) : SIZES[shape];
    const count = input.servers ?? size;
    const servers: SimServer[] = [];
    for (let i = 0; i < count; i++) {
      const part = random.part(i);
      const server = this.#server(`s${i}`, part);
      const above = servers[shape === "star" ? 0 : shape === "chain" ? i - 1 : part.below(i)];
      servers.push(server);
      if (above === undefined || shape === "twoHubs") continue;
      if (shape === "tree" && part.chance(0.2)) this.#join(above, server, part);
      else this.#join(server, above, part);
    }
    const last = servers.at(-1);
    if (shape === "twoHubs" && last !== undefined)
      for (const [i, hub] of servers.slice(0, -1).entries())
        this.#join(last, hub, random.part(100 + i));
    for (const [i, server] of servers.entries()) this.#clients(server, random.part(200 + i), count);
  }

  subscribe(client: SimClient, random: Random): string {
    const queue = this.features.has("queues") && random.chance(0.3) ? random.pick(QUEUES) : "";
    const subject = random.pick(PATTERNS);
    client.subscribe(subject, queue);
    return `${client.name} subscribes to "${subject}" ${queue}`;
  }

  #server(name: string, random: Random): SimServer {
    const isRestricted = this.features.has("permissions") && random.chance(0.5);
    const users: Record<string, TestUser> = {
      "": { account: "$G" },
      b: { account: "B" },
      service: SERVICE,
      leaf: { account: "$G", permissions: isRestricted ? permissions(random) : null },
      leafb: { account: "B" },
      ...CROSSING_USERS,
    };
    const accounts = [
      ...(this.crossings === null ? [] : drawSharing(random)),
      ...(this.features.has("mappings") ? [MAPPED] : []),
    ];
    const server = this.#sim.server(name, { users, accounts, leaf: this.#leafOptions(random) });
    if (this.features.has("slow logins") && random.chance(0.5)) {
      const { clock, random: any } = this.#sim;
      server.authenticator.delay = (decide) => void clock.after(any.below(50), decide);
    }
    if (this.features.has("shaping")) server.shape(drawShaping(random));
    return server;
  }

  #leafOptions(random: Random): Partial<LeafOptions> {
    return {
      ...(this.features.has("policies") && {
        maxPending: random.pick([128 * 1024, 1024 * 1024]),
        pendingPolicy: random.pick(["drop", "pause", "close"]),
        maxLag: random.pick([1000, 5000]),
      }),
      ...(this.features.has("compression") && {
        compression: random.pick(S2_MODES),
        rttThresholds: [10, 50, 100],
      }),
      tlsRequired: this.features.has("tls") && random.chance(0.5),
    };
  }

  #join(leaf: SimServer, hub: SimServer, random: Random): void {
    const base = this.#remoteInput(random);
    this.#sim.remote(leaf, hub, { ...base, user: "leaf", account: "$G" });
    this.crossings?.join(leaf, hub, base, random);
    if (!this.features.has("accounts") || !random.chance(0.6)) return;
    const id = `${leaf.name}->${hub.name} B`;
    this.#sim.remote(leaf, hub, { ...base, id, user: "leafb", account: "B" });
  }

  #remoteInput(random: Random): RemoteInput {
    const usesPermissions = this.features.has("permissions");
    const denies = usesPermissions && random.chance(0.4);
    return {
      // Permissions on links with swapped roles have their own tests.
      hub: !usesPermissions && random.chance(0.15),
      line: drawLine(random),
      denyImports: denies && random.chance(0.5) ? [random.pick(DENIES)] : [],
      denyExports: denies && random.chance(0.5) ? [random.pick(DENIES)] : [],
      allowImports: denies && random.chance(0.2) ? random.pick(ALLOWS) : null,
      allowExports: denies && random.chance(0.2) ? random.pick(ALLOWS) : null,
      ...(this.features.has("compression") && {
        compression: random.pick(S2_MODES),
        rttThresholds: [10, 50, 100],
      }),
    };
  }

  #clients(server: SimServer, random: Random, servers: number): void {
    this.crossings?.addClients(server, random);
    for (let i = random.between(servers > 12 ? 0 : 1, 3); i > 0; i--) {
      const user = this.features.has("accounts") && random.chance(0.4) ? "b" : "";
      const client = this.#client(server, user, random);
      for (let n = random.below(4); n > 0; n--) this.subscribe(client, random);
    }
    if (this.features.has("requests") && random.chance(0.5))
      this.#client(server, "service", random).subscribe(random.pick(SUBJECTS));
  }

  #client(server: SimServer, user: string, random: Random): SimClient {
    const line = { ...drawLine(random), bytesPerSecond: Infinity, bufferBytes: 262_144 };
    return this.#sim.client(server, { user, line, reconnect: 100 });
  }
}

function permissions(random: Random): Permissions {
  const rules = (): SubjectRules => ({
    allow: random.chance(0.4) ? random.pick(ALLOWS) : null,
    deny: random.chance(0.5) ? [random.pick(DENIES)] : [],
  });
  return { publish: rules(), subscribe: rules(), responses: null };
}

export function drawShaping(random: Random): Shaping {
  return {
    urgent: random.chance(0.6) ? [random.pick(PATTERNS)] : [],
    linger: random.pick([null, 5, 200]),
    maxBandwidth: random.pick([0, 0, 200_000, 2_000_000]),
  };
}

function drawLine(random: Random): LineOptions {
  const latency = random.pick([0.1, 1, 5, 40]);
  return {
    latency,
    bytesPerSecond: random.pick([Infinity, 10_000_000, 200_000]),
    // A small buffer with high latency would have almost no throughput.
    bufferBytes: random.pick(latency > 1 ? [32_768, 262_144] : [512, 4096, 262_144]),
    splitChance: random.pick([0, 0.3, 0.9]),
  };
}
