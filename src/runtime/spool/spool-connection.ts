/** HOT PATH (bench rows with a spool). A spool's use of one leaf link, which its two lanes share. */
import {
  type Assurance,
  type BaseEngine,
  type ClosedState,
  FAR_JETSTREAM,
  type FeaturePort,
  hashBytes,
  type Latin1,
  latin1,
  latin1ToUtf8,
  type LeafState,
  type Link,
  Message,
  type Millis,
  NO_SPOOL,
  type PacedOutput,
  repeatAge,
  skipMarks,
  type SubjectFilter,
  utf8ToLatin1,
} from "../../core/index.ts";
import {
  backoff,
  hasAt,
  type Connection,
  numberAt,
  type Reply,
  type Spool,
  type SpoolRecord,
} from "../../spool/index.ts";
import { textOf } from "../../storage/index.ts";
import { queueMicrotask } from "../../transports/timers.ts";
import type { Denials } from "./denials.ts";
import type { ServerSpoolHost } from "./host.ts";
import { Inbox, inboxRuleFor } from "./inbox.ts";
import type { SpoolServer } from "./slot.ts";

/** An answer above this server's `max_payload` would close the link. */
const MIN_PAYLOAD_FOR_ACKS = 512;
const MIN_PAYLOAD_FOR_REQUESTS = 16 * 1024;
const MAX_REQUEST_BYTES = 256;
/** Closing a link within this time, plus a few round trips, only extends the outage before it. */
const START_TIME: Millis = 2000;
const START_ROUND_TRIPS = 4;
const INBOX_WAIT: Millis = 1000;
/** With `confirm: auto`, a refused inbox is tried again at doubling intervals. */
const MIN_INBOX_RETRY: Millis = 10_000;
const MAX_INBOX_RETRY: Millis = 300_000;
const [HYPHEN, ZERO, NINE, LOWER_Q, LOWER_R] = [45, 48, 57, 113, 114];
const NO_INBOX = 'no acknowledgement could return, because the link may not receive "_INBOX.>"';
const SITE_KEEPS_NOTHING =
  "The spool sends no more until the site's hub has its messages. Give the site a store_dir";
const AT_LIMIT = "gets no acknowledgements: the link has reached its subscription limit";

/** What the closing of earlier links has revealed about the peer. A reload resets it. */
export interface LearnedLimits {
  /** One of the spool's own requests, or its answer, may have closed a link. */
  refusesRequests: boolean;
}

export interface ConnectionOwner {
  readonly server: SpoolServer;
  readonly host: ServerSpoolHost;
  readonly spool: Spool;
  readonly label: string;
  readonly learned: LearnedLimits;
  readonly denials: Denials;
}

/** Null if the link may receive no acknowledgements. */
export function newInbox(leaf: LeafState, { server, host, spool }: ConnectionOwner): Inbox | null {
  const hasRoom = server.engine.options.maxPayload >= MIN_PAYLOAD_FOR_ACKS;
  const { idPrefix } = spool.queue.history;
  return hasRoom ? Inbox.of(leaf, () => host.random(), host.now(), idPrefix) : null;
}

/** Whether a stream at the other end should, or may, acknowledge the spool's messages. */
export function expectsAcks(leaf: LeafState, { settings, stored }: Spool): boolean {
  if (settings.confirm !== "auto") return settings.confirm === "stream";
  return (
    leaf.peerHasJetStream || leaf.hubMayBeClustered || leaf.handover.isOfSite || !stored.all.isEmpty
  );
}

export class SpoolConnection implements Connection {
  readonly engine: BaseEngine;
  readonly port: FeaturePort;
  readonly link: Link;
  readonly leaf: LeafState;
  readonly output: PacedOutput;
  readonly denials: Denials;
  /** The message that is being passed to the link. */
  sending: SpoolRecord | null = null;
  sendsUrgent = false;
  mayHideJetStream = false;
  /** The link's messages in both directions that are the spool's, and the size of the incoming ones. */
  ownMessages = 0;
  #ownBytesIn = 0;
  readonly #owner: ConnectionOwner;
  readonly #startedAt: Millis;
  readonly #wasOfSite: boolean;
  readonly #logged = new Set<string>();
  #inbox: Inbox | null = null;
  #inboxState: "unused" | "announced" | "working" | "refused" = "unused";
  #inboxRetryAt: Millis = 0;
  #inboxRetryDelay: Millis = 0;
  /** The ID of the last request, until an answer to it arrives. */
  #unanswered = 0;
  #sendFilter: SubjectFilter | null = null;
  #receiveFilter: SubjectFilter | null = null;

  /** `announced` is the inbox that the link has announced before its other interest, if any. */
  constructor(owner: ConnectionOwner, link: Link, announced: Inbox | null) {
    this.#owner = owner;
    this.engine = owner.server.engine;
    this.#startedAt = this.engine.now;
    this.port = owner.host.port;
    this.link = link;
    this.leaf = link.leaf as LeafState;
    this.#wasOfSite = this.leaf.handover.isOfSite;
    this.output = link.paced as PacedOutput;
    this.denials = owner.denials;
    this.#inbox = announced;
    if (announced !== null) this.#inboxState = "announced";
    this.#readRules();
    this.leaf.handover.ask(this.engine.output, link);
  }

  get isSite(): boolean {
    return this.leaf.handover.isOfSite && this.#owner.spool.settings.confirm !== "hub";
  }

  get hasBecomeSite(): boolean {
    return this.leaf.handover.isOfSite && !this.#wasOfSite;
  }

  get isNatsServer(): boolean {
    return this.leaf.peerKind === "nats-server";
  }

  get hasJetStream(): boolean {
    return this.leaf.peerHasJetStream;
  }

  get reachesJetStream(): boolean {
    return this.leaf.peerReachesJetStream;
  }

  get isClustered(): boolean {
    return this.leaf.hubMayBeClustered;
  }

  get keepsHeaders(): boolean {
    return this.link.headers && this.leaf.filter === null;
  }

  get serverFilter(): object {
    const { remoteName, remoteCluster, peerIsClustered } = this.leaf;
    const servers = peerIsClustered ? { cluster: remoteCluster } : { server_name: remoteName };
    return { ...servers, exact_match: true };
  }

  get roundTrip(): Millis {
    return this.output.line.roundTrip;
  }

  get answerTime(): Millis {
    return this.output.line.answerTime;
  }

  get heldUpUntil(): Millis {
    return this.output.heldUpUntil;
  }

  get bytesWritten(): number {
    return this.output.meter?.written ?? this.link.outBytes;
  }

  /** Only Frond lets a PONG overtake the messages that wait for a link. */
  get bytesAheadOfAnswers(): number {
    const { inBytes, parse } = this.link;
    return this.isNatsServer
      ? 0
      : inBytes - this.#ownBytesIn + (parse.carry === null ? 0 : parse.length);
  }

  get mayClose(): boolean {
    const age = this.engine.now - this.#startedAt;
    return this.#liveMessages <= 0 || age < START_TIME + START_ROUND_TRIPS * this.roundTrip;
  }

  get inboxProblem(): string {
    if (this.#inboxState === "refused") return `the spool ${AT_LIMIT}`;
    return this.#lacksInbox ? NO_INBOX : "";
  }

  /** Why streams cannot acknowledge on this link, and what to change; or "". */
  get warning(): string {
    const { confirm } = this.#owner.spool.settings;
    if (confirm === "hub") return "";
    if (this.isSite && this.#owner.spool.hasMostInFlight) return SITE_KEEPS_NOTHING;
    if (this.#inboxState === "refused") return `The spool ${AT_LIMIT}`;
    if (!this.#lacksInbox || !expectsAcks(this.leaf, this.#owner.spool)) return "";
    const { maxPayload, serverName } = this.engine.options;
    const fix =
      maxPayload < MIN_PAYLOAD_FOR_ACKS
        ? `Raise max_payload to ${MIN_PAYLOAD_FOR_ACKS}`
        : this.leaf.isSpoke
          ? `Allow the link's user to subscribe to "${inboxRuleFor(serverName)}"`
          : `Allow the link's user to publish to "_INBOX.>"`;
    const effect =
      confirm === "auto"
        ? "so a stream that fails loses messages that count as confirmed"
        : this.#inbox === null
          ? "so it sends nothing"
          : "so only the streams in the link's account on the hub itself can confirm";
    return `The spool has no inbox for acknowledgements, ${effect}. ${fix}`;
  }

  /** With `confirm: stream`, a refused inbox is still tried, because nothing else could be sent. */
  get hasInbox(): boolean {
    if (this.#inboxState === "refused") return this.#owner.spool.settings.confirm === "stream";
    return this.#inbox !== null;
  }

  get isInboxDirect(): boolean {
    return this.#inbox?.isDirect === true;
  }

  /** A hub answers `$JS.API` from a leaf link, although it sends no such requests over one. */
  get apiPrefix(): string {
    const { remoteDomain, isSpoke, filter } = this.leaf;
    // A filter may rename subjects, so the subjects of a stream would say nothing.
    // A site without JetStream would pass the request on, and the hub's streams answer only the site.
    if (filter !== null || !(this.hasJetStream || (this.isClustered && !this.isSite))) return "";
    const ofDomain = `$JS.${remoteDomain}.API.`;
    if (remoteDomain !== "" && this.mayRequest(`${ofDomain}STREAM.NAMES`)) return ofDomain;
    return isSpoke ? "$JS.API." : "";
  }

  get maxPayload(): number {
    return this.leaf.peerMaxPayload || this.engine.options.maxPayload;
  }

  /** Call it only if `hasInbox`. The first use announces it, so that other links pay nothing. */
  useInbox(reply: Reply = "first"): Inbox {
    const inbox = this.#inbox as Inbox;
    if (this.#inboxState === "unused") this.#openInbox();
    // The link may have room for another subscription by now.
    else if (this.#inboxState === "refused" && reply === "retry") this.#announceInbox(true);
    return inbox;
  }

  *interest(): Iterable<Latin1> {
    for (const sub of this.link.subs?.values() ?? []) if (sub.queue === "") yield sub.subject;
  }

  mayRequest(subject: string): boolean {
    if (this.isInboxDirect) return false;
    if (!this.hasInbox || this.#owner.learned.refusesRequests || /\s/.test(subject)) return false;
    if (this.engine.options.maxPayload < MIN_PAYLOAD_FOR_REQUESTS) return false;
    return (
      this.maxPayload >= MAX_REQUEST_BYTES &&
      this.leaf.sendFilter?.allows(utf8ToLatin1(subject)) !== false
    );
  }

  request(subject: string, body: string, id: number): void {
    this.#unanswered = id;
    this.port.askPeer(this.link, subject, `${latin1ToUtf8(this.useInbox().prefix)}q${id}`, body);
  }

  mark(assurance: Assurance): () => boolean {
    return this.leaf.handover.mark(this.engine.output, this.link, assurance);
  }

  needsInbox(record: SpoolRecord): void {
    this.denials.add(record, "inbox", this.engine.now);
  }

  askToConfirm(atOnce: boolean): void {
    this.port.confirmMessages(this.link, atOnce);
  }

  log(level: "notice" | "warn" | "error", text: string): void {
    this.engine.world.log(
      level,
      this.link.label,
      `${this.#owner.label.replace(/^t/, "T")} ${text}`,
    );
  }

  /** Whether this problem occurs for the first time on the link. */
  isNews(problem: string): boolean {
    if (this.#logged.has(problem)) return false;
    this.#logged.add(problem);
    return true;
  }

  /** Takes the answers to the inbox. Returns the message that remains to be routed, if any. */
  incoming(m: Message): Message | null {
    const inbox = this.#inbox;
    const { bytes, subjectEnd } = m;
    if (inbox === null || !hasAt(bytes, m.subjectStart, subjectEnd, inbox.bytes)) return m;
    this.#inboxState = "working";
    let at = m.subjectStart + inbox.bytes.length;
    const isOfRequest = bytes[at] === LOWER_Q;
    const isOfRetry = bytes[at] === LOWER_R;
    this.ownMessages++;
    this.#ownBytesIn += m.size;
    at = skipMarks(bytes, at + Number(isOfRequest || isOfRetry), subjectEnd);
    const id = numberAt(bytes, at, subjectEnd);
    while ((bytes[at] as number) >= ZERO && (bytes[at] as number) <= NINE) at++;
    const start = m.payloadStart + m.headerLength;
    const end = m.payloadStart + m.size;
    const { hub, batches } = this.#owner.spool;
    if (hub === null) return null;
    if (bytes[at] === HYPHEN) {
      batches?.answer(inbox.batchIdOf(m), inbox.batchPlaceOf(m), bytes, start, end);
      return null;
    }
    if (isOfRequest) {
      if (id === this.#unanswered) this.#unanswered = 0;
      hub.requests.answer(id, textOf(bytes.subarray(start, end)));
    } else this.#owner.spool.readAnswer(id, isOfRetry, bytes, start, end);
    return at + 1 < subjectEnd ? this.#forPublisher(m, at + 1) : null;
  }

  run(): void {
    const { leaf, link, engine } = this;
    const { spool, server } = this.#owner;
    if (leaf.sendFilter !== this.#sendFilter || leaf.receiveFilter !== this.#receiveFilter) {
      this.#readRules();
      spool.hub?.auto?.resetLookups();
      spool.review("rules");
    }
    if (this.#inboxState === "refused" && !this.hasInbox && engine.now >= this.#inboxRetryAt) {
      this.#announceInbox(false);
      this.#inboxState = "unused";
    }
    spool.run();
    // A spool with messages runs twice a second, so this needs no timer.
    const remote = this.denials.isEmpty ? undefined : server.remotes.of(link);
    if (remote === undefined || !this.denials.isDue(engine.now, this.#liveMessages)) return;
    this.log("notice", "reconnects to learn whether the hub still denies its messages");
    queueMicrotask(() => remote.link === link && remote.redial());
  }

  /** Call it before the spool disconnects. `reason` is given if the link has closed. */
  close(reason?: ClosedState): void {
    const { learned, spool } = this.#owner;
    const { lastError } = this.leaf;
    if (this.#inboxState !== "unused") this.#announceInbox(false);
    const isViolation =
      reason === "Maximum Message Payload Exceeded" || /violation/i.test(lastError);
    if (isViolation && this.#unanswered > 0) learned.refusesRequests = true;
    if (/maximum payload/i.test(lastError)) spool.hub?.payloadExceeded(this.#liveMessages > 0);
    this.denials.linkEnded();
  }

  /** Without an inbox, a Frond hub returns the answers of its own streams, but not those of others. */
  get #lacksInbox(): boolean {
    if (this.#inbox === null) return true;
    const awaitsHub = this.isSite && this.#owner.spool.settings.confirm === "stream";
    return this.#inbox.isDirect && (this.isClustered || awaitsHub || this.leaf.peerImportsServices);
  }

  get #liveMessages(): number {
    return this.link.inMsgs + this.link.outMsgs - this.ownMessages;
  }

  #readRules(): void {
    const { leaf } = this;
    this.#sendFilter = leaf.sendFilter;
    this.#receiveFilter = leaf.receiveFilter;
    if (this.#inboxState === "unused") this.#inbox = newInbox(leaf, this.#owner);
    const canLearn = leaf.sendFilter?.allows(FAR_JETSTREAM) !== false;
    this.mayHideJetStream = !canLearn && !this.isNatsServer && !this.isInboxDirect;
    // A new message's ID then repeats parts of its reply subject, which compression removes.
    if (this.#inbox !== null) this.#owner.spool.queue.setIdToken(this.#inbox.token);
    this.#warn();
  }

  #warn(): void {
    const { warning } = this;
    if (warning !== "" && this.isNews(warning)) this.log("warn", warning.replace("The spool ", ""));
  }

  /** The error for a subscription above the peer's limit names no subject, so silence confirms it. */
  #openInbox(): void {
    this.#inboxState = "announced";
    if (this.isInboxDirect) return;
    this.#announceInbox(true);
    const { spool } = this.#owner;
    spool.hub?.requests.timeout(INBOX_WAIT, () => {
      if (this.#inboxState === "working" || !/maximum subscr/i.test(this.leaf.lastError)) return;
      this.#inboxState = "refused";
      this.#inboxRetryDelay = backoff(this.#inboxRetryDelay, 2, MIN_INBOX_RETRY, MAX_INBOX_RETRY);
      this.#inboxRetryAt = this.engine.now + this.#inboxRetryDelay;
      this.#warn();
      spool.review("decided");
    });
  }

  #announceInbox(isOn: boolean): void {
    if (this.isInboxDirect) return;
    this.port.announceMarker(this.link, `${this.#inbox?.prefix}>` as Latin1, isOn);
  }

  /** The same answer on the reply subject of a spooled request, which starts at `subjectStart`. */
  #forPublisher(m: Message, subjectStart: number): Message | null {
    const { bytes, subjectEnd, payloadStart, headerLength, size } = m;
    const subject = latin1(bytes, subjectStart, subjectEnd);
    // The peer did not send on that subject, so a denial is no violation.
    if (this.leaf.receiveFilter?.allows(subject) === false) {
      if (repeatAge(bytes, subjectStart, subjectEnd) === NO_SPOOL) return null;
      // The spool before this one awaits the answer.
      const payload = bytes.subarray(payloadStart + headerLength, payloadStart + size);
      const answer = this.port.frame({ subject, reply: "", header: null, payload });
      this.port.publishPermitted(this.port.own(this.link.account), answer);
      return null;
    }
    const hash = hashBytes(this.engine.accounts.hashKey, m.bytes, subjectStart, m.subjectEnd);
    return Object.assign(new Message(), m, { subjectStart, hash, matchedIn: null });
  }
}
