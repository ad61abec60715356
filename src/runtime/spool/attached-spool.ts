/**
 * HOT PATH (bench rows with a spool). Connects one spool to the engine: subscribes to its subjects,
 * keeps routing from sending them over the link, and gives the link to the spool's sender.
 */
import {
  type Account,
  type ClosedState,
  isLeafEcho,
  isSubset,
  KIND_LEAF,
  type Latin1,
  LeafState,
  Link,
  type Message,
  type Millis,
  originOf,
  type QueueGroup,
  type Relay,
  Subscription,
  takesJobs,
  utf8ToLatin1,
  withName,
} from "../../core/index.ts";
import type { SpoolView } from "../../monitoring/index.ts";
import {
  copyOldest,
  type Spool,
  type SpoolRecord,
  type SpoolSettings,
  type SpoolState,
} from "../../spool/index.ts";
import { Acknowledgements } from "./acknowledgements.ts";
import { Denials } from "./denials.ts";
import type { ServerSpoolHost } from "./host.ts";
import { hasSpoolReply, type Inbox, isOfSpoolBelow, withoutBatch } from "./inbox.ts";
import { LaneWriter } from "./lane-writer.ts";
import { Selection } from "./selection.ts";
import type { SpoolServer } from "./slot.ts";
import {
  expectsAcks,
  type LearnedLimits,
  type ConnectionOwner,
  newInbox,
  SpoolConnection,
} from "./spool-connection.ts";
import { Transit } from "./transit.ts";
import type { WantedSpool } from "./wanted.ts";

const UNTRUSTED_HUB =
  "only a server in remotes counts as the hub. Dial the hub from here, or turn isolation off";

/** Set if the permissions of the last link stopped all of MQTT's copies, as those of a fleet do. */
const NO_COPIES_NOTE = "no-copies";

const ALL = ">" as Latin1;
const IN_MEMORY =
  "The spool is in memory, so the spools below this site must keep their messages until the hub has them, and may stop sending. Give the site a store_dir";

const noLimits = (): LearnedLimits => ({ refusesRequests: false });

export const labelOf = ({ peer }: WantedSpool): string => `the spool for ${peer}`;

export function settingsOf(
  { options, urgent, policy, remote, isOfSite }: WantedSpool,
  name = "",
): SpoolSettings {
  return {
    ...options,
    prefix: withName(options.prefix ?? "", name),
    urgent: policy.withCopies(urgent),
    latest: policy.withCopies(options.latest),
    ownSubjects: isOfSite ? options.subjects : undefined,
    hasFleet: Boolean(remote?.options.fleet),
  };
}

export class AttachedSpool implements Relay, SpoolView, ConnectionOwner {
  readonly server: SpoolServer;
  readonly host: ServerSpoolHost;
  readonly spool: Spool;
  readonly denials: Denials;
  /** The spool's folder, or "" in memory. */
  readonly path: string;
  wanted: WantedSpool;
  /** The ID of the remote, or null at a hub. */
  remoteId: number | null = null;
  /** The spool has been configured, and so was part of a running configuration. */
  wasUsed = false;
  /** The spool takes messages. */
  isActive = false;
  learned = noLimits();
  readonly #account: Account;
  #selection: Selection;
  /** The name in the prefix, or "". */
  #name = "";
  #subscriptions: Subscription[] = [];
  /** The spool's interest, counted as the peer's own so that it is not announced to the peer. */
  #interest: Subscription[] = [];
  /** Stands for the link while it is down, in the rules for interest and echoes. */
  readonly #absentLink: Link;
  #connection: SpoolConnection | null = null;
  #hasWarnedOfHub = false;
  /** The permissions from which `NO_COPIES_NOTE` was derived. */
  #notedFilter: unknown;
  /** The inbox that a link has announced in its handshake. */
  #first: { readonly link: Link; readonly inbox: Inbox | null } | null = null;
  /** Set at a site. */
  #transit: Transit | null = null;
  #acknowledgements: Acknowledgements | null = null;
  /** The last sequence that each link has stored. `#writer` has stored the newest. */
  readonly #written = new WeakMap<Link, number>();
  #writer: Link | null = null;

  constructor(
    server: SpoolServer,
    host: ServerSpoolHost,
    spool: Spool,
    path: string,
    wanted: WantedSpool,
  ) {
    const { engine } = server;
    this.server = server;
    this.host = host;
    this.spool = spool;
    this.denials = new Denials(spool);
    this.path = path;
    this.wanted = wanted;
    this.#selection = new Selection(wanted);
    this.#account = engine.account(wanted.owner.account);
    const place = { host: "", port: 0, connectionType: "LEAFNODE" } as const;
    const origin = originOf(place, "", engine.options);
    const { pool } = engine.output;
    this.#absentLink = new Link(0, KIND_LEAF, this.#account, pool, origin, engine.now);
  }

  get link(): Link | null {
    return this.#connection?.link ?? null;
  }

  get isDurable(): boolean {
    return this.path !== "" && this.spool.queue.log.failure === null;
  }

  /** The first PONG follows the hub's interest. */
  get isReady(): boolean {
    return (this.#connection?.output.confirmed(false) ?? -1) >= 0;
  }

  get hasUrgent(): boolean {
    return this.spool.index.hasUrgent;
  }

  get account(): string {
    return this.#account.name;
  }

  get peer(): string {
    return this.wanted.peer;
  }

  get state(): SpoolState {
    const { state } = this.spool;
    const isHolding = this.wanted.owner.implicit && this.path === "" && state.msgs > 0;
    return { ...state, warning: this.#connection?.warning ?? (isHolding ? IN_MEMORY : "") };
  }

  get label(): string {
    return labelOf(this.wanted);
  }

  get confirm(): string {
    return this.spool.settings.confirm;
  }

  get streamSubjects(): readonly Latin1[] {
    return this.spool.stored.all.list;
  }

  get limits(): SpoolView["limits"] {
    return this.spool.settings;
  }

  get isSending(): boolean {
    return this.#connection !== null && this.#connection.sending !== null;
  }

  get sendingAge(): Millis {
    const record = this.#connection?.sending ?? null;
    return record === null ? 0 : this.spool.queue.ageOf(record);
  }

  get sendsUrgent(): boolean {
    return this.#connection?.sendsUrgent === true;
  }

  get keepsDenied(): boolean {
    return !this.denials.isEmpty;
  }

  replaces(subject: Latin1): boolean {
    return this.spool.index.latest.list.some((one) => isSubset(subject, one));
  }

  covers(subject: Latin1): boolean {
    return this.#selection.covers(subject);
  }

  subjectAtHub(subject: Latin1): Latin1 {
    return this.spool.prefix.atHub(subject);
  }

  /** The link's permissions see the new subject, but a local rule also stops a message that already waits. */
  deniesLocally(stored: SpoolRecord): boolean {
    return this.spool.prefix.renames(stored) && !this.#selection.exports(stored);
  }

  /** Call it when the device may have got another name. */
  checkName(): void {
    if (this.#currentName !== this.#name) this.configure(this.wanted);
  }

  /** Starts to take messages, or applies new options. */
  configure(wanted: WantedSpool): void {
    this.#unsubscribe();
    this.wanted = wanted;
    this.wasUsed = this.isActive = true;
    this.wake();
    this.#name = this.#currentName;
    this.#selection = new Selection(wanted, this.#name);
    this.learned = noLimits();
    this.spool.configure(settingsOf(wanted, this.#name));
    const { remote, leaf, options } = wanted;
    const before = this.#absentLink.leaf;
    const absent = new LeafState(remote !== null, null, remote?.options.hub === false);
    absent.remoteCluster = before?.remoteCluster ?? leaf?.name ?? "";
    absent.isolated =
      this.server.engine.options.leaf.isolated ||
      (remote?.options.isolateLeafnodeInterest ?? before?.isolated ?? false);
    this.#absentLink.leaf = absent;
    const isOff = wanted.policy.spoolsCopies?.() === false;
    const skipsCopies = (): boolean =>
      isOff || Boolean(remote?.options.fleet && this.spool.queue.log.getNote(NO_COPIES_NOTE));
    this.#transit = wanted.isOfSite ? (this.#transit ?? new Transit(this, this.#account)) : null;
    this.#subscriptions = this.#subjects.map((subject, position) => {
      const index = position < options.subjects.length ? position : -1;
      const isCopy = subject.startsWith("$MQTT.");
      const receive = (source: Link | null, m: Message, servedElsewhere: string): number =>
        isCopy && skipsCopies() ? 0 : this.#take(source, m, index, servedElsewhere);
      return this.host.port.subscribe(this.#account, subject, {
        takesImports: true,
        isRelay: true,
        receive,
      });
    });
    this.spool.hub?.configure(this.#subjects);
    this.#announce();
  }

  /** The inbox precedes all other interest, so that the hub's subscription limit leaves room for it. */
  firstInterest(link: Link): Latin1 | null {
    const { leaf } = link;
    const inbox = leaf !== null && expectsAcks(leaf, this.spool) ? newInbox(leaf, this) : null;
    this.#first = { link, inbox };
    return inbox === null || inbox.isDirect ? null : (`${inbox.prefix}>` as Latin1);
  }

  /** The link has completed its handshake. It replaces an older one. */
  connect(link: Link): void {
    this.disconnect();
    this.checkName();
    const { leaf } = link;
    const absent = this.#absentLink.leaf;
    if (leaf === null || absent === null) return;
    leaf.relay = this;
    this.wake();
    const { policy } = this.wanted;
    this.#transit?.hubInterest.linkUp();
    // The machines still have these messages, and one may have left a site below this one.
    const { queue } = this.spool;
    if (this.#transit !== null && !this.isDurable) queue.lastOvertaken = queue.log.lastSeq;
    const announced = this.#first?.link === link ? this.#first.inbox : null;
    this.#first = null;
    const shared = (this.#connection = new SpoolConnection(this, link, announced));
    this.#announce();
    absent.remoteCluster = leaf.remoteCluster;
    absent.isolated = leaf.isolated;
    if (leaf.isolated && leaf.isSpoke && !leaf.isUplink)
      shared.log("warn", `takes no messages of other leaf nodes: with isolate, ${UNTRUSTED_HUB}`);
    const outputOf = (isUrgent: boolean): LaneWriter =>
      new LaneWriter(shared, this, policy, isUrgent);
    this.spool.connect(shared, outputOf).configure(this.#subjects);
  }

  /** `reason` is given if the link has closed. */
  disconnect(reason?: ClosedState): void {
    const connection = this.#connection;
    if (connection === null) return;
    connection.close(reason);
    this.spool.disconnect();
    this.#connection = null;
    this.wake();
    connection.leaf.relay = null;
    this.#announce();
  }

  /** Takes no more messages. */
  detach(): void {
    const { engine } = this.server;
    // These links still have the messages that end with this spool, and send them again on a new link.
    for (const link of this.#transit === null || this.isDurable ? [] : engine.links.values())
      if (!this.#transit?.isSafe(link, Infinity)) engine.close(link, "Client Closed");
    this.#transit?.hubInterest.stop();
    this.isActive = false;
    this.#acknowledgements?.commit();
    this.disconnect();
    this.#unsubscribe();
  }

  /** Call it after anything that may give the spool work. Only then does it run before the flush. */
  wake(): void {
    this.host.wake();
  }

  run(): void {
    // The other end has got an uplink, which changes what confirms a message.
    if (this.#connection?.hasBecomeSite === true) this.connect(this.#connection.link);
    this.#notePermissions();
    const { link } = this;
    if (link !== null && this.isReady) this.#transit?.hubInterest.save(link);
    if (link?.paced?.shaper === null && this.hasUrgent) this.server.remotes.of(link)?.shapeLink();
    this.#acknowledgements?.commit();
    (this.#connection ?? this.spool).run();
  }

  /** Whether `link`, or any link with null, may be told that its messages up to `seq` are safe. */
  isSafe(link: Link | null, seq: number): boolean {
    const { spool, isDurable } = this;
    const transit = this.isActive ? this.#transit : null;
    // An MQTT client repeats what is not acknowledged. A PONG is also a sign of life, and cannot wait for good.
    const keepsCopy = link === null || link.codec !== null || link.leaf?.custody.isWanted === true;
    if (transit === null) return spool.isCommitted(seq, keepsCopy);
    if (link === null) return isDurable ? spool.isCommitted(seq) : spool.queue.count === 0;
    const awaitsHub = !isDurable && link.leaf?.custody.isWanted === true;
    return transit.isSafe(link, seq) && (awaitsHub || spool.isCommitted(seq, keepsCopy));
  }

  /** The last sequence that came from this link, or 0. */
  writtenBy(link: Link): number {
    return link === this.#writer ? this.spool.queue.log.lastSeq : (this.#written.get(link) ?? 0);
  }

  /** The link's spool may repeat its messages through another site, so the copies here may arrive second. */
  senderLeft(link: Link): void {
    const { queue } = this.spool;
    queue.lastOvertaken = Math.max(queue.lastOvertaken, this.writtenBy(link));
  }

  /** Moves the messages of a stand-in here. The next flush of its publishers waits for the copies. */
  takeOver(standIn: AttachedSpool): void {
    const [{ spool }, { queue }] = [this, standIn.spool];
    for (let last = copyOldest(queue, spool); last > 0; last = copyOldest(queue, spool))
      queue.removeRange(0, last);
    spool.succeed(standIn.spool);
    if (spool.queue.isUnused) return;
    for (const link of this.server.engine.links.values())
      if (standIn.writtenBy(link) > 0) this.#written.set(link, spool.queue.log.lastSeq);
  }

  claims(source: Link | null, m: Message): boolean {
    if (this.isSending) return false;
    return this.selects(source, m) || this.#isInTransit(source, m);
  }

  /** Whether `subjects` covers the message. */
  selects(source: Link | null, m: Message): boolean {
    return this.#selection.indexOf(source, m) >= 0;
  }

  /** A message that is refused before routing reaches the site's receivers once, when it is sent again. */
  refuses(source: Link, m: Message): boolean {
    const transit = this.#transit;
    if (!transit || source.account !== this.#account || !this.#isInTransit(source, m)) return false;
    const isTaken =
      this.selects(source, m) ||
      (transit.mayBeWanted(m) && !isLeafEcho(source, m, this.link ?? this.#absentLink));
    return isTaken && transit.refuses(source, m);
  }

  /** Call it once for each message of another spool that no spool refuses. */
  isRepeat(source: Link, m: Message): boolean {
    return this.#transit?.isRepeat(source, m) === true;
  }

  incoming(m: Message): Message | null {
    const rest = this.#connection === null ? m : this.#connection.incoming(m);
    if (rest !== m) this.wake();
    return rest;
  }

  subscribed(subject: Latin1, queue: Latin1): void {
    // Inboxes come and go all the time, and each could start a rescan.
    if (subject.startsWith("_INBOX.") && !this.covers(subject)) return;
    this.#transit?.hubInterest.subscribed(subject);
    if (queue === "") this.spool.hub?.auto?.subscribed(subject);
    this.reconsider(subject);
  }

  reconsider(pattern: Latin1): void {
    this.spool.reconsider(pattern);
    this.wake();
  }

  get #currentName(): string {
    const [{ remote, options }, { server }] = [this.wanted, this];
    if (!options.prefix) return "";
    if (!remote?.options.fleet) return server.options.serverName ?? "";
    return server.fleet?.devices?.nameOf(remote.identity) ?? "";
  }

  /** A site's last subject takes the messages of other spools that the others do not cover, and is not announced. */
  get #subjects(): Latin1[] {
    return [...this.wanted.options.subjects.map(utf8ToLatin1), ...(this.#transit ? [ALL] : [])];
  }

  #isInTransit(source: Link | null, m: Message): boolean {
    return this.#transit !== null && isOfSpoolBelow(source, m) && this.#selection.exports(m);
  }

  /** A hub may send its permissions after the handshake, and change them later. */
  #notePermissions(): void {
    const { link, wanted } = this;
    if (link?.state !== "active" || link.leaf?.sendFilter === this.#notedFilter) return;
    this.#notedFilter = link.leaf?.sendFilter;
    const isDenied = wanted.remote?.options.fleet && wanted.policy.deniesCopies?.(link);
    this.spool.queue.log.setNote(NO_COPIES_NOTE, isDenied ? "1" : null);
  }

  #take(source: Link | null, m: Message, index: number, servedElsewhere: string): number {
    const transit = this.#isInTransit(source, m) ? this.#transit : null;
    // Of overlapping subjects, only the first stores the message.
    if ((index < 0 && transit === null) || this.#selection.indexOf(source, m) !== index) return 0;
    if (index < 0 ? !transit?.mayBeWanted(m) : this.#selection.deniesRenamed(m)) return 0;
    const to = this.#connection?.link ?? this.#absentLink;
    // Only written subjects are a permission to pass isolation.
    if (isLeafEcho(source, m, to, index >= 0)) {
      if (source !== null && source !== to && to.leaf?.isolated === true) this.#warnOfHub(source);
      return 0;
    }
    if (source !== this.#writer) {
      if (this.#writer !== null) this.#written.set(this.#writer, this.spool.queue.log.lastSeq);
      this.#writer = source;
    }
    const { queues } = this.#account.resolve(m).result;
    const served = joined(servedElsewhere, servedGroups(this, source, m, queues));
    if (source !== null && this.#selection.acknowledges(source, m))
      return this.#takeAndAnswer(source, m, served);
    const single = withoutBatch(m);
    const isStored =
      source !== null && transit !== null
        ? transit.take(source, single, served, index < 0)
        : this.spool.add(single, served, this.wanted.policy.idOf?.(m));
    // A spool without an inbox, or with `confirm: hub`, sends no reply subject.
    if (isStored && source !== null && transit === null)
      this.#transit?.stored(source, this.spool.queue.log.lastSeq, null);
    this.wake();
    if (this.spool.isDiskBehind) this.#pausePublisher();
    return Number(isStored);
  }

  /** A refused message counts as delivered too, or its publisher would also get "no responders". */
  #takeAndAnswer(source: Link, m: Message, served: string): number {
    this.#acknowledgements ??= new Acknowledgements(this.spool, this.host, () => this.peer);
    this.#acknowledgements.add(source, m, served);
    this.wake();
    if (this.spool.isDiskBehind || this.#acknowledgements.isBehind) this.#pausePublisher();
    return 1;
  }

  /** Logs once that isolation stops the messages of a peer which only claims to be the hub. */
  #warnOfHub(source: Link): void {
    if (this.#hasWarnedOfHub || source.leaf?.isSpoke !== true || source.leaf.isUplink) return;
    this.#hasWarnedOfHub = true;
    const text = `Isolation keeps this link's messages out of ${labelOf(this.wanted)}: ${UNTRUSTED_HUB}`;
    this.server.engine.log("warn", source, text);
  }

  /** Stops reading from the link whose input is being parsed, until the disk has caught up. */
  #pausePublisher(): void {
    const { current } = this.server.engine.scheduler;
    if (current !== null) this.spool.commit(this.host.port.pause(current));
  }

  /** Other leaf nodes and cluster members send the spool's subjects here while the peer is away. */
  #announce(): void {
    const { interest } = this.#account;
    const link = this.#connection?.link ?? this.#absentLink;
    const before = this.#interest;
    this.#interest = this.#subscriptions
      .slice(0, this.wanted.options.subjects.length)
      .map(({ subject }) => new Subscription(0, link, { subject, queue: "", sid: subject }));
    for (const sub of this.#interest) interest.countSpool(sub, 1);
    for (const sub of before) interest.countSpool(sub, 0);
    this.host.port.interestChanged(this.#account);
  }

  #unsubscribe(): void {
    for (const sub of this.#subscriptions.splice(0)) this.host.port.unsubscribe(sub);
    this.#announce();
  }
}

const joined = (a: string, b: string): string => (a === "" || b === "" ? a + b : `${a} ${b}`);

/** The queue groups that get the message now, or got it before it came here. */
function servedGroups(
  own: AttachedSpool,
  source: Link | null,
  m: Message,
  queues: readonly QueueGroup[],
): string {
  const custody = source?.leaf?.custody;
  const isTold =
    custody?.isAtSite === true && custody.isWanted && m.queues !== null && hasSpoolReply(m);
  let served = isTold ? custody.served : "";
  for (const group of queues) {
    const { name, subs } = group;
    let isServed = m.queues !== null && !m.queues.includes(name);
    if (isServed && isTold) continue;
    // An isolated sender cannot name the groups behind other leaf links, and has served only its own.
    if (isServed && source?.leaf?.isolated === true) isServed = hasMemberAt(source, subs);
    for (let i = 0; i < subs.length && !isServed; i++)
      isServed = takesJobs(source, m, (subs[i] as Subscription).link);
    isServed ||= Boolean(own.server.engine.clustering?.nearestGateway(source, m, group));
    if (isServed || isLeftToOther(own, source, m, subs)) served = joined(served, name);
  }
  return served;
}

/**
 * Whether another spool gives the message to a group whose members are all behind spools. A site's
 * uplinks take turns for a message outside their `subjects`, as they would without a spool.
 */
function isLeftToOther(
  own: AttachedSpool,
  source: Link | null,
  m: Message,
  members: readonly Subscription[],
): boolean {
  let chosen: AttachedSpool | null = null;
  let uplinks = 0;
  let isSelected = false;
  for (const { link } of members) {
    const relay = link.leaf?.relay;
    if (source === null || !(relay instanceof AttachedSpool) || isLeafEcho(source, m, link))
      continue;
    if (relay.selects(source, m)) isSelected = true;
    else if (source.inMsgs % ++uplinks === 0) chosen = relay;
  }
  return chosen === null ? isSelected && !own.selects(source, m) : chosen !== own;
}

function hasMemberAt(link: Link, members: readonly Subscription[]): boolean {
  for (const member of members) if (member.link === link) return true;
  return false;
}
