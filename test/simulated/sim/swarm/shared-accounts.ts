/**
 * The part of a random run in which two accounts import from each other and both have leaf links,
 * so that a message could loop forever. A model of its possible paths limits the number of copies.
 *
 * Each account of a server connects to at most one hub, so no loop lies within a single account.
 */
import type { AccountSpec } from "../../../../src/core/index.ts";
import type { TestUser } from "../../../../src/testing/fixtures.ts";
import type { Random } from "../../../../src/testing/simulator/random.ts";
import type {
  Received,
  SimClient,
  SimSubscription,
} from "../../../../src/testing/simulator/sim-client.ts";
import type { RemoteInput, SimRemote } from "../../../../src/testing/simulator/sim-remote.ts";
import type { SimServer } from "../../../../src/testing/simulator/sim-server.ts";
import type { Simulation } from "../../../../src/testing/simulator/simulation.ts";
import { accountOf, clientNode, nodeOf } from "./topology.ts";

const ACCOUNTS = ["X", "Y"] as const;
type Shared = (typeof ACCOUNTS)[number];

export const CROSSING_USERS: Readonly<Record<string, TestUser>> = {
  X: { account: "X" },
  Y: { account: "Y" },
};

/** Each level of such links can double the copies of a message. */
const MAX_REMOTES = 8;

/** The subject prefixes of the shared stream and the shared service. */
const STREAM = "i.";
const SERVICE = "r.";

/** Picks one account to import the other's stream, and one to import the other's service. */
export function drawSharing(random: Random): readonly AccountSpec[] {
  const nothing = { mappings: [], msgTrace: null };
  const limits = { maxConnections: -1, maxLeafNodes: -1, maxSubscriptions: -1, maxPayload: -1 };
  const [streamImporter, serviceImporter] = [random.pick(ACCOUNTS), random.pick(ACCOUNTS)];
  return ACCOUNTS.map((name) => {
    const account = other(name);
    const stream = { kind: "stream", account, subject: `${STREAM}>`, to: `${STREAM}>` } as const;
    const service = {
      kind: "service",
      account,
      subject: `${SERVICE}>`,
      to: `${SERVICE}>`,
    } as const;
    const imports = [
      ...(name === streamImporter ? [{ ...stream, allowTrace: false }] : []),
      ...(name === serviceImporter ? [{ ...service, share: false }] : []),
    ];
    return { name, label: name, limits, ...nothing, exports: [], imports };
  });
}

const other = (name: Shared): Shared => (name === "X" ? "Y" : "X");

const NO_RULES = { denyImports: [], denyExports: [], allowImports: null, allowExports: null };

interface Sent {
  readonly subject: string;
  /** The number of paths by which the message can reach each node. */
  readonly paths: ReadonlyMap<string, number>;
  readonly copies: Map<SimSubscription, number>;
}

export class Crossings {
  readonly #sim: Simulation;
  readonly #remotes: SimRemote[] = [];
  readonly #clients: SimClient[] = [];
  readonly #sent: Sent[] = [];

  constructor(sim: Simulation) {
    this.#sim = sim;
  }

  /**
   * Links each of the two accounts to a random account of the hub, unless it has a link already.
   */
  join(leaf: SimServer, hub: SimServer, input: RemoteInput, random: Random): void {
    if (this.#remotes.length >= MAX_REMOTES) return;
    for (const account of ACCOUNTS) {
      const user = random.pick(ACCOUNTS);
      if (this.#remotes.some((one) => one.server === leaf && one.spec.account === account))
        continue;
      const id = `${leaf.name}/${account}->${hub.name}/${user}`;
      const remote = this.#sim.remote(leaf, hub, {
        ...input,
        hub: false,
        ...NO_RULES,
        id,
        user,
        account,
      });
      this.#remotes.push(remote);
    }
  }

  addClients(server: SimServer, random: Random): void {
    if (!this.#remotes.some((remote) => remote.server === server || remote.hub === server)) return;
    for (const user of ACCOUNTS) {
      const client = this.#sim.client(server, { user, reconnect: 100 });
      client.subscribe(random.pick([`${STREAM}>`, "*.*", `${SERVICE}*`]));
      this.#clients.push(client);
    }
  }

  /** Publishes on a shared subject, and returns a description for the run's history. */
  publish(random: Random): string {
    if (this.#clients.length === 0) return "nobody shares";
    const client = random.pick(this.#clients);
    if (!client.isConnected) return `${client.name} is away`;
    const subject = `${random.pick([STREAM, SERVICE])}1`;
    const paths = new Map<string, number>();
    const account = accountOf(client);
    this.#walk(
      { server: client.server, account, over: null, fromHub: false },
      subject,
      paths,
      false,
    );
    this.#sent.push({ subject, paths, copies: new Map() });
    client.publish(subject, String(this.#sent.length - 1));
    return `${client.name} of ${account} publishes on "${subject}", which is shared`;
  }

  /** Checks a delivery on a shared subject. Returns false for any other subject. */
  delivered(sub: SimSubscription, { subject, body }: Received): boolean {
    if (!subject.startsWith(STREAM) && !subject.startsWith(SERVICE)) return false;
    const sent = this.#sent[Number(body)];
    const max = sent?.paths.get(clientNode(sub.client)) ?? 0;
    const copies = (sent?.copies.get(sub) ?? 0) + 1;
    sent?.copies.set(sub, copies);
    if (copies > max) {
      const who = `${sub.client.name} on ${clientNode(sub.client)}`;
      this.#sim.fault(`${who}: copy ${copies} of "${subject}" ${body}, at most ${max} may come`);
    }
    return true;
  }

  /**
   * Counts the paths from `at` to each node. It ignores interest, so the counts are upper limits.
   */
  #walk(at: Place, subject: string, paths: Map<string, number>, isImported: boolean): void {
    const node = nodeOf(at.server, at.account);
    paths.set(node, (paths.get(node) ?? 0) + 1);
    for (const remote of this.#remotes) {
      if (remote === at.over) continue;
      const { server, hub, spec, user } = remote;
      const up = { server: hub, account: user, over: remote, fromHub: false };
      const down = { server, account: spec.account, over: remote, fromHub: true };
      const isUp = server === at.server && spec.account === at.account;
      const isDown = hub === at.server && user === at.account;
      if (isUp && !(isImported && at.fromHub)) this.#walk(up, subject, paths, false);
      if (isDown) this.#walk(down, subject, paths, false);
    }
    if (isImported) return;
    const account = at.account === "X" ? "Y" : "X";
    // Stream messages flow to the importer, and service requests to the exporter.
    const isStream = subject.startsWith(STREAM);
    const importer = at.server.accounts.find(
      (one) => one.name === (isStream ? account : at.account),
    );
    const isShared = importer?.imports.some((item) => (item.kind === "stream") === isStream);
    if (isShared === true) this.#walk({ ...at, account }, subject, paths, true);
  }
}

interface Place {
  readonly server: SimServer;
  readonly account: string;
  /** The link that the message arrived on. `fromHub` is true if its hub sent the message. */
  readonly over: SimRemote | null;
  readonly fromHub: boolean;
}
