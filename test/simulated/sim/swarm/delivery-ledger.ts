/**
 * Records what a simulation publishes and delivers, and checks these delivery rules:
 *
 * - No subscription gets a message twice, a non-matching one, or one that accounts or permissions
 *   forbid. A queue group gets a message at most once, and a local member is preferred.
 * - Messages from one publisher reach a subscription in order.
 * - A message must arrive if interest was established along the whole path when it was published,
 *   and no link on that path broke before the system became idle.
 * - In an idle, fully connected system, exactly the receivers that `DeliveryModel` predicts get it.
 */
import type {
  Received,
  SimClient,
  SimSubscription,
} from "../../../../src/testing/simulator/sim-client.ts";
import type { Simulation } from "../../../../src/testing/simulator/simulation.ts";
import { clientNode, type Hop, DeliveryModel, matches, mayFlow, Topology } from "./topology.ts";

interface RequiredDelivery {
  readonly sub: SimSubscription;
  readonly clientEpoch: number;
  readonly path: readonly PathLink[];
}

/** A link on a message's path, with its state at the time of publishing. */
interface PathLink {
  readonly hop: Hop;
  readonly epoch: number;
  readonly dropped: number;
}

interface Published {
  readonly id: number;
  readonly publisher: SimClient;
  readonly epoch: number;
  readonly node: string;
  readonly subject: string;
  readonly reply: string;
  /** The publisher had no right to send it. */
  readonly isForbidden: boolean;
  readonly required: readonly RequiredDelivery[];
  /** The subscriptions that have received the message. */
  readonly receivers: Set<SimSubscription>;
  readonly groups: Map<string, SimSubscription>;
  isExact: boolean;
}

export interface PublishOptions {
  readonly size?: number;
  /** The system is idle and fully connected, so the exact receivers can be checked. */
  readonly exact?: boolean;
  readonly reply?: string;
  /** The subject to publish on, if a mapping rewrites it to `subject`. */
  readonly sentAs?: string;
  readonly isForbidden?: boolean;
}

export class Ledger {
  readonly sim: Simulation;
  readonly topology: Topology;
  readonly #messages: Published[] = [];
  readonly #last = new Map<SimSubscription, Map<string, number>>();
  /** Urgent subjects overtake others, so order is checked only within each subject. */
  hasUrgent = false;
  delivered = 0;
  /** The number of guaranteed deliveries that were checked. */
  certain = 0;
  /** Called for every delivered message that has a reply subject. */
  onRequest: ((to: SimClient, reply: string, exact: boolean) => void) | null = null;

  constructor(sim: Simulation) {
    this.sim = sim;
    this.topology = new Topology(sim);
    sim.onDelivery = (sub, message) => this.#delivered(sub, message);
  }

  get published(): number {
    return this.#messages.length;
  }

  /** Publishes a message whose body carries a unique ID, and records it. */
  publish(publisher: SimClient, subject: string, options: PublishOptions = {}): void {
    if (!publisher.isConnected) return;
    const { size = 0, exact = false, reply = "", sentAs = subject, isForbidden = false } = options;
    const node = clientNode(publisher);
    const id = this.#messages.length;
    this.#messages.push({
      id,
      publisher,
      epoch: publisher.epoch,
      node,
      subject,
      reply,
      isForbidden,
      required: exact || isForbidden ? [] : this.#certain(node, subject),
      receivers: new Set(),
      groups: new Map(),
      isExact: exact && !isForbidden,
    });
    publisher.publish(sentAs, `${id};${"x".repeat(size)}`, reply);
  }

  /** The non-queue subscriptions whose interest is established along the whole path. */
  #certain(node: string, subject: string): RequiredDelivery[] {
    const required: RequiredDelivery[] = [];
    for (const client of this.sim.clients) {
      if (!client.isConnected) continue;
      for (const sub of client.subs.values()) {
        if (sub.ended || sub.queue !== "" || !matches(sub.subject, subject)) continue;
        if (client.link?.subs?.has(sub.sid) !== true) continue;
        const path = this.topology.path(node, clientNode(client));
        if (path === null || !this.topology.carriesInterest(path)) continue;
        if (!path.every((hop) => isInPlace(hop, sub.subject, subject))) continue;
        required.push({
          sub,
          clientEpoch: client.epoch,
          path: path.map((hop) => ({
            hop,
            epoch: hop.remote.epoch,
            dropped: droppedBy(hop),
          })),
        });
      }
    }
    return required;
  }

  #delivered(sub: SimSubscription, message: Received): void {
    const id = Number.parseInt(message.body, 10);
    const published = this.#messages[id];
    const who = `${sub.client.name} on ${sub.client.server.name}, "${sub.subject}" ${sub.queue}`;
    if (published === undefined || !message.body.startsWith(`${id};`)) {
      this.sim.fault(`${who}: a message nobody published: ${message.body.slice(0, 40)}`);
      return;
    }
    this.delivered++;
    const what = `message ${id} on "${published.subject}" from ${published.node}`;
    if (published.isForbidden) this.sim.fault(`${who}: ${what} was not to be sent`);
    if (message.reply !== published.reply)
      this.sim.fault(`${who}: ${what} came with reply "${message.reply}"`);
    if (message.subject !== published.subject)
      this.sim.fault(`${who}: ${what} came as "${message.subject}"`);
    if (!matches(sub.subject, published.subject)) this.sim.fault(`${who}: got ${what}`);
    if (published.receivers.has(sub)) this.sim.fault(`${who}: got ${what} twice`);
    published.receivers.add(sub);
    const path = this.topology.path(published.node, clientNode(sub.client));
    if (path === null) this.sim.fault(`${who}: ${what} crossed accounts`);
    else if (!path.every((hop) => mayFlow(hop, published.subject))) {
      this.sim.fault(`${who}: ${what} is not permitted to get there`);
    }
    if (sub.queue !== "") {
      const other = published.groups.get(sub.queue);
      if (other !== undefined) {
        const first = `${other.client.name} on ${other.client.server.name}`;
        this.sim.fault(`${who}: ${what} went to two members, first to ${first}`);
      }
      published.groups.set(sub.queue, sub);
    }
    this.#checkOrder(sub, published, who);
    if (published.reply !== "") this.onRequest?.(sub.client, published.reply, published.isExact);
  }

  #checkOrder(sub: SimSubscription, { id, publisher, subject }: Published, who: string): void {
    let last = this.#last.get(sub);
    if (last === undefined) this.#last.set(sub, (last = new Map()));
    const key = this.hasUrgent ? `${publisher.name} ${subject}` : publisher.name;
    const before = last.get(key) ?? -1;
    if (id < before)
      this.sim.fault(`${who}: message ${id} of ${publisher.name} came after ${before}`);
    last.set(key, Math.max(before, id));
  }

  /**
   * Checks that all guaranteed deliveries so far have happened. Call it when the system is idle.
   */
  checkDeliveries(): void {
    const model = new DeliveryModel(this.topology);
    for (const message of this.#messages) {
      if (message.epoch !== message.publisher.epoch) continue;
      if (message.isExact) this.#checkExact(message, model);
      for (const delivery of message.required) this.#checkRequired(message, delivery);
    }
    for (const message of this.#messages) {
      message.isExact = false;
      (message.required as RequiredDelivery[]).length = 0;
    }
  }

  #checkRequired(message: Published, delivery: RequiredDelivery): void {
    const { sub, clientEpoch, path } = delivery;
    if (sub.ended || sub.client.epoch !== clientEpoch) return;
    if (path.some(({ hop, epoch }) => hop.remote.epoch !== epoch)) return;
    // Messages may be missing if a link on the path counted drops.
    if (path.some(({ hop, dropped }) => droppedBy(hop) !== dropped)) return;
    this.certain++;
    if (message.receivers.has(sub)) return;
    this.sim.fault(
      `message ${message.id} on "${message.subject}" from ${message.node} never reached ` +
        `${sub.client.name} on ${sub.client.server.name}, "${sub.subject}", over ${path.length} links`,
    );
  }

  #checkExact(message: Published, model: DeliveryModel): void {
    const { node, subject } = message;
    const what = `message ${message.id} on "${subject}" from ${node}`;
    const plain = (nodes: readonly string[]): Set<SimSubscription> =>
      new Set(nodes.flatMap((at) => model.local(at, subject).filter((sub) => sub.queue === "")));
    const want = plain(model.reached(node, subject));
    const may = plain(model.reached(node, subject, true));
    this.certain += want.size;
    for (const sub of want) {
      if (message.receivers.has(sub)) continue;
      this.sim.fault(`${what} is missing at ${sub.client.name} on ${sub.client.server.name}`);
    }
    for (const sub of message.receivers) {
      if (sub.queue !== "" || may.has(sub)) continue;
      this.sim.fault(`${what} was not to reach ${sub.client.name} on ${sub.client.server.name}`);
    }
    this.#checkGroups(message, model, what);
  }

  #checkGroups(message: Published, model: DeliveryModel, what: string): void {
    const { node, subject } = message;
    const local = model.local(node, subject).filter((sub) => sub.queue !== "");
    const names = new Set(local.map((sub) => sub.queue));
    for (const hop of this.topology.hopsFrom(node)) {
      if (!mayFlow(hop, subject)) continue;
      for (const { subject: pattern, queue } of model.announced(hop)) {
        if (queue !== "" && matches(pattern, subject)) names.add(queue);
      }
    }
    for (const name of names) {
      const got = message.groups.get(name);
      const mustBeLocal = local.some((sub) => sub.queue === name);
      if (got === undefined) {
        // Permissions on a later link, which the first server does not know, may block it.
        if (mustBeLocal || !this.#isRestricted())
          this.sim.fault(`${what} reached nobody of group ${name}`);
        else continue;
      } else if (mustBeLocal && clientNode(got.client) !== node) {
        this.sim.fault(`${what} left its server although group ${name} has a member there`);
      }
      this.certain++;
    }
  }

  #isRestricted(): boolean {
    return this.sim.remotes.some(({ spec, hub, user }) => {
      const lists = [
        spec.denyExports,
        spec.denyImports,
        spec.allowExports ?? [],
        spec.allowImports ?? [],
      ];
      return (
        lists.some((list) => list.length > 0) ||
        (hub.authenticator.users.get(user)?.permissions ?? null) !== null
      );
    });
  }
}

/** The number of messages that the hop's sender dropped because its link was full. */
function droppedBy({ remote, up }: Hop): number {
  return (up ? remote.link : remote.hubLink)?.paced?.droppedMsgs ?? 0;
}

/**
 * Whether the hop's sender holds this interest, and no data from the receiver is in flight that
 * could withdraw it briefly (an LS- followed by an LS+).
 */
function isInPlace(hop: Hop, key: string, subject: string): boolean {
  const { remote } = hop;
  const { connection } = remote;
  const [sender, receiver] = hop.up ? [remote.link, remote.hubLink] : [remote.hubLink, remote.link];
  const back = hop.up ? connection?.b : connection?.a;
  if (!remote.isUp || sender === null || receiver === null || back === undefined) return false;
  if (sender.state !== "active" || sender.subs?.has(key) !== true) return false;
  return mayFlow(hop, subject) && back.unreadBytes === 0 && receiver.out.bytes === 0;
}
