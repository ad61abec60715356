/**
 * Accounts that share with each other while both have links to hubs: the part of a random run in which a message could
 * go round for ever. Who gets how many copies of a message is bounded by a model of the ways it may take.
 *
 * Every account of a server dials one hub at most, so that no loop is one account's own.
 */
import type { AccountSpec } from "../../core/index.ts";
import type { TestUser } from "../fixtures.ts";
import type { Random } from "../simulator/random.ts";
import type { Received, SimClient, SimSubscription } from "../simulator/sim-client.ts";
import type { RemoteInput, SimRemote } from "../simulator/sim-remote.ts";
import type { SimServer } from "../simulator/sim-server.ts";
import type { Simulation } from "../simulator/simulation.ts";
import { accountOf, clientNode, nodeOf } from "./topology.ts";

const ACCOUNTS = ["X", "Y"] as const;
type Shared = (typeof ACCOUNTS)[number];

export const CROSSING_USERS: Readonly<Record<string, TestUser>> = {
  X: { account: "X" },
  Y: { account: "Y" },
};

/** Each level of such links can double the copies of a message. */
const MAX_REMOTES = 8;

/** Subjects that are shared as a stream, and as a service. */
const STREAM = "i.";
const SERVICE = "r.";

/** One of two accounts takes the other's stream, and one the other's service. */
export function drawSharing(random: Random): readonly AccountSpec[] {
  const nothing = { mappings: [], msgTrace: null };
  const limits = { maxConnections: -1, maxLeafNodes: -1, maxSubscriptions: -1, maxPayload: -1 };
  const [taker, asker] = [random.pick(ACCOUNTS), random.pick(ACCOUNTS)];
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
      ...(name === taker ? [{ ...stream, allowTrace: false }] : []),
      ...(name === asker ? [{ ...service, share: false }] : []),
    ];
    return { name, label: name, limits, ...nothing, exports: [], imports };
  });
}

const other = (name: Shared): Shared => (name === "X" ? "Y" : "X");

const NO_RULES = { denyImports: [], denyExports: [], allowImports: null, allowExports: null };

interface Sent {
  readonly subject: string;
  /** How often the message may come to a node. */
  readonly ways: ReadonlyMap<string, number>;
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

  /** Links of both accounts to accounts of the hub, one each at most. */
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

  /** Says what was sent. */
  publish(random: Random): string {
    if (this.#clients.length === 0) return "nobody shares";
    const client = random.pick(this.#clients);
    if (!client.isConnected) return `${client.name} is away`;
    const subject = `${random.pick([STREAM, SERVICE])}1`;
    const ways = new Map<string, number>();
    const account = accountOf(client);
    this.#walk(
      { server: client.server, account, over: null, fromHub: false },
      subject,
      ways,
      false,
    );
    this.#sent.push({ subject, ways, copies: new Map() });
    client.publish(subject, String(this.#sent.length - 1));
    return `${client.name} of ${account} publishes on "${subject}", which is shared`;
  }

  /** Takes a delivery if it is one of these messages. */
  delivered(sub: SimSubscription, { subject, body }: Received): boolean {
    if (!subject.startsWith(STREAM) && !subject.startsWith(SERVICE)) return false;
    const sent = this.#sent[Number(body)];
    const most = sent?.ways.get(clientNode(sub.client)) ?? 0;
    const copies = (sent?.copies.get(sub) ?? 0) + 1;
    sent?.copies.set(sub, copies);
    if (copies > most) {
      const who = `${sub.client.name} on ${clientNode(sub.client)}`;
      this.#sim.fault(`${who}: copy ${copies} of "${subject}" ${body}, at most ${most} may come`);
    }
    return true;
  }

  /** Counts the ways from a place on, by the rules alone: interest may make them fewer. */
  #walk(at: Place, subject: string, ways: Map<string, number>, isImported: boolean): void {
    const node = nodeOf(at.server, at.account);
    ways.set(node, (ways.get(node) ?? 0) + 1);
    for (const remote of this.#remotes) {
      if (remote === at.over) continue;
      const { server, hub, spec, user } = remote;
      const up = { server: hub, account: user, over: remote, fromHub: false };
      const down = { server, account: spec.account, over: remote, fromHub: true };
      const isUp = server === at.server && spec.account === at.account;
      const isDown = hub === at.server && user === at.account;
      if (isUp && !(isImported && at.fromHub)) this.#walk(up, subject, ways, false);
      if (isDown) this.#walk(down, subject, ways, false);
    }
    if (isImported) return;
    const account = at.account === "X" ? "Y" : "X";
    // A stream goes to those who import it, a request to those whose service is imported.
    const isStream = subject.startsWith(STREAM);
    const importer = at.server.accounts.find(
      (one) => one.name === (isStream ? account : at.account),
    );
    const isShared = importer?.imports.some((item) => (item.kind === "stream") === isStream);
    if (isShared === true) this.#walk({ ...at, account }, subject, ways, true);
  }
}

interface Place {
  readonly server: SimServer;
  readonly account: string;
  /** The link that the message came over, and whether from its upper end. */
  readonly over: SimRemote | null;
  readonly fromHub: boolean;
}
