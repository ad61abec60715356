/**
 * One connection of any kind, and a subscription it holds. `Link` is plain state with all fields set in one
 * order, so that the hot path stays monomorphic; what a link does is in `client.ts`, `leaf.ts` and `routing/`.
 */
import type { Account } from "../account/account.ts";
import { after } from "../../contract/state-table.ts";
import { LINK_LIFE, type LinkEvent, type LinkState } from "../../contract/link-state.ts";
import { type Latin1, latin1Bytes, utf8Bytes } from "../../bytes/ascii.ts";
import { sha256 } from "../../bytes/sha256.ts";
import { networkOf } from "../../bytes/network.ts";
import type { LinkPermissions, SubjectFilter } from "./permissions.ts";
import type {
  AcceptedUser,
  ConnectionType,
  Credentials,
  LinkId,
  Millis,
  TlsState,
} from "../../contract/contract.ts";
import type { Message } from "../message.ts";
import { ParseState } from "../../protocol/parse-state.ts";
import type { Backlog, Waits } from "../flow/backlog.ts";
import type { ClosedState } from "../../contract/closed-state.ts";
import type { Cookies } from "./credentials.ts";
import type { LinkKind } from "./kinds.ts";
import type { LeafState } from "./leaf-state.ts";
import type { RouteState } from "./route-state.ts";
import type { PeerState } from "./peer-state.ts";
import type { ByteAccumulator } from "../../bytes/byte-accumulator.ts";
import type { TextMap } from "../../subject/text-map.ts";
import type { BufferPool } from "../../bytes/pool.ts";
import { heapBytes } from "../heap-bytes.ts";
import { Outbox } from "../flow/outbox.ts";
import { ProducerStats } from "../flow/producer-stats.ts";
import { PacedOutput } from "../flow/paced-output.ts";
import type { TrackedReplies } from "../requests/tracked-replies.ts";
import type { RequesterId } from "../requests/requesters.ts";

/** Called for each message that reaches an internal subscription. */
export type InternalHandler = (message: InternalMessage) => void;

/** A message as internal subscribers see it; the arrays are copies. */
export interface InternalMessage {
  readonly subject: Latin1;
  readonly reply: Latin1;
  readonly header: Uint8Array | null;
  readonly payload: Uint8Array;
  /** The link it came from, or null for one that the server sent itself. */
  readonly source: Link | null;
  readonly account: Account;
}

/** What works on messages in place instead of being handed copies: imports and their responses. */
export interface Receiver {
  /** Every member of a cluster has the same one: others are not told of it. */
  readonly isLocal?: boolean;
  /** The one subscription that it passes messages on to, if it stands for one. */
  readonly target?: Subscription;
  /** Takes a message; returns how many it was delivered to. */
  receive(source: Link | null, m: Message, queue: Latin1): number;
}

export interface SubscriptionNames {
  readonly subject: Latin1;
  readonly queue: Latin1;
  readonly sid: Latin1;
  /** Of a route, which speaks for many. */
  readonly account?: Account;
  /** The cluster of the leaf node behind another member whose interest this is. */
  readonly origin?: Latin1;
}

/** A CONNECT, an upgrade request or a peer's certificates up to this length are a part of any connection's cost. */
export const USUAL_LOGIN = 4096;
/** What such a login leaves: its texts stand in CONNECT's members, in the user and in a label. */
export const USUAL_KEPT = 3 * USUAL_LOGIN;

const NOTHING = new Uint8Array(0);

export class Subscription {
  readonly id: number;
  readonly link: Link;
  readonly account: Account;
  readonly subject: Latin1;
  /** "" for a plain subscription. */
  readonly queue: Latin1;
  readonly sid: Latin1;
  /** The cluster of the leaf node behind another member that wants it, or "". */
  readonly origin: Latin1;
  /** Members behind a leaf link for a queue group, else 1. */
  weight: number;
  /** The weight with which it is in the account's interest now. */
  counted = 0;
  /** The memory that it is counted for now. */
  bytes = 0;
  /** Auto-unsubscribe limit, counted since SUB; 0 = none. */
  max = 0;
  delivered = 0;
  closed = false;
  readonly handler: InternalHandler | null;
  readonly receiver: Receiver | null;
  #sidPart: Uint8Array | null = null;

  constructor(
    id: number,
    link: Link,
    names: SubscriptionNames,
    handler: InternalHandler | null = null,
    receiver: Receiver | null = null,
  ) {
    this.id = id;
    this.link = link;
    this.account = names.account ?? link.account;
    this.origin = names.origin ?? "";
    this.subject = names.subject;
    this.queue = names.queue;
    this.sid = names.sid;
    this.weight = 1;
    this.handler = handler;
    this.receiver = receiver;
  }

  /** ` <sid> `: what stands between the subject and the rest of a MSG line. Most never get a message, and need none. */
  get sidPart(): Uint8Array {
    return (this.#sidPart ??= this.link.kind.isServer ? NOTHING : latin1Bytes(` ${this.sid} `));
  }
}

/** What a link that is in counts for, in bytes. */
export interface WeighedLogin {
  /** Among connections. */
  readonly usual: number;
  /** Among the subscriptions of its account: its own, and large rules that it shares with others. */
  readonly bytes: number;
  readonly rules: LinkPermissions | null;
}

/** What CONNECT said, for monitoring and events. */
export interface PeerNames {
  name: string;
  lang: string;
  version: string;
}

export class Link {
  readonly id: LinkId;
  readonly kind: LinkKind;
  readonly state: LinkState = "awaitingConnect";
  /** Of a route: the account that its last line was about. */
  account: Account;
  readonly out: Outbox;
  /** What is sent a window at a time; null: the transport alone sets the pace. */
  readonly paced: PacedOutput | null;
  readonly parse: ParseState;
  /** Bytes that the transport holds for this link. */
  queued = 0;
  /** On the engine's list of links to flush. */
  dirty = false;
  echo = true;
  verbose = true;
  pedantic = true;
  headers = false;
  noResponders = false;
  /** Publishing is restricted: the filter is part of the match cache's answer. */
  publishFilter: SubjectFilter | null = null;
  /** The message at hand is permitted only as the answer to a request (`allow_responses`). */
  isAnswering = false;
  /** Deliveries need a look: deny lists that overlap a subscription, tracked replies, a leaf's send filter. */
  checksDelivery = false;
  /** The program itself: it takes all its output within a round of the event loop, so it is never a slow consumer. */
  readsAtOnce = false;
  /** How many walks hold its subscriptions against new rules. */
  reconsidering = 0;
  permissions: LinkPermissions | null = null;
  /** By sid, or by what a server will take them back by. */
  subs: TextMap<Subscription> | null = null;
  leaf: LeafState | null = null;
  route: RouteState | null = null;
  maxPayload: number;
  maxSubscriptions: number;
  inMsgs = 0;
  inBytes = 0;
  outMsgs = 0;
  outBytes = 0;
  stalls = 0;
  /** Replies that `allow_responses` lets this link publish to: reply -> count and time. */
  replies: TrackedReplies | null = null;
  logLines: LogLines | null = null;
  /** The peer's address; a PROXY header may correct it. */
  host: string;
  port: number;
  readonly connectionType: ConnectionType;
  cookies: Cookies | null;
  /** permessage-deflate was agreed on the WebSocket: S2 on top would gain nothing. */
  deflate: boolean;
  readonly opened: Millis;
  label: string;
  nonce = "";
  tls: TlsState | null;
  user: AcceptedUser | null = null;
  peer: PeerNames | null = null;
  /** What CONNECT proved its user with, to be asked again at a reload. */
  credentials: Credentials | null = null;
  protocol = 0;
  /** CONNECT was processed (or `no_auth_user` stood in for it). */
  connected = false;
  sentConnectInfo = false;
  firstPongSent = false;
  /** It subscribed since its last PING. */
  hasNewInterest = false;
  lastActivity: Millis;
  pingsOut = 0;
  pingSent: Millis = 0;
  /** Milliseconds; 0 = not measured yet. */
  rtt = 0;
  rttAt: Millis = 0;
  closedReason: ClosedState | null = null;
  /** The peer sends no more: the link closes once its transport has taken what waits. */
  hasEnded = false;
  /** The peer sent its last, which waits for a verdict or a turn: it ends after that. */
  endsLater = false;
  /** Why its transport is gone, while its last input waits for a turn. Nothing may be written to it. */
  gone: ClosedState | null = null;
  /** Some of that input is still with the driver. */
  hasPacked = false;
  /** What its subscriptions weigh. */
  subscriptionBytes = 0;
  /** So many of its sets of subscriptions are still being taken out of the tables. */
  takingBack = 0;
  weighedLogin: WeighedLogin | null = null;
  /** Who it is to those that hold its open requests; made with the first of them. */
  asker: RequesterId | null = null;
  /** Who else waits while it is paused. */
  readonly share = new ProducerStats();
  /** Reading is paused since a receiver is slower. */
  stalled = false;
  /** The receivers that a paused producer waits for. */
  readonly waitsFor = new Set<Link>();
  stalledAt: Millis = 0;
  /** How long this producer had to wait, and for whom; null = never. */
  waits: Waits | null = null;
  /** More waits for this link than its producers should add to. */
  full = false;
  /** What waits for this link since its transport takes it too slowly. */
  backlog: Backlog | null = null;
  /** What arrived while `authenticating`; bounded. */
  held: ByteAccumulator | null = null;
  /** The length of its longest CONNECT or INFO. */
  saidBytes = 0;
  /** What it keeps of cookies, HTTP headers and certificates. */
  handshakeBytes = 0;
  /** Deadlines by kind, in engine time; 0 = none. The engine's timer queue checks them. */
  pingAt: Millis = 0;
  /** The earliest slot in the timer queue; 0 = none. */
  timerAt: Millis = 0;
  /** Its place in the queue of deadlines, or -1. */
  timerSlot = -1;
  /** When bytes of any kind last came, and when the transport last took bytes of ours. */
  lastByte: Millis;
  lastDrain: Millis;
  authAt: Millis = 0;
  resumeAt: Millis = 0;
  expireAt: Millis = 0;
  /** Holds as many subscriptions as its limit allows, since the limit fell: to be closed then. */
  overfullAt: Millis = 0;
  /** When the write that is under way began, when it must have moved, and how far it was. */
  writeSince: Millis = 0;
  writeAt: Millis = 0;
  progress = 0;
  /** A write took too long, and the link was kept. */
  slow = false;

  constructor(
    id: LinkId,
    kind: LinkKind,
    account: Account,
    pool: BufferPool,
    where: LinkOrigin,
    now: Millis,
  ) {
    this.id = id;
    this.kind = kind;
    this.account = account;
    this.out = new Outbox(pool);
    this.paced = kind.isPaced ? new PacedOutput() : null;
    this.parse = new ParseState();
    this.maxPayload = where.maxPayload;
    this.maxSubscriptions = where.maxSubscriptions;
    this.host = where.host;
    this.port = where.port;
    this.connectionType = where.connectionType;
    this.cookies = where.cookies;
    this.deflate = where.deflate;
    this.label = where.label;
    this.tls = where.tls;
    this.opened = now;
    this.lastActivity = now;
    this.lastByte = now;
    this.lastDrain = now;
  }

  /** What is known of the server at the other end; null for clients and the server's own links. */
  get server(): PeerState | null {
    return this.leaf ?? this.route;
  }

  /** What a leaf node has added to the rules of its user. */
  get ownFilterBytes(): number {
    const filter = this.leaf?.sendFilter ?? null;
    return filter === null || filter === this.permissions?.subscribe ? 0 : filter.bytes;
  }

  /** What it keeps of all its CONNECTs and of its user, rules aside. */
  get loginBytes(): number {
    const { leaf, user } = this;
    const made = heapBytes([this.label, user && { ...user, permissions: null }]);
    const own = made + heapBytes([this.peer, this.credentials], true);
    if (leaf === null) return own;
    const { remoteId, remoteAccount, remoteName, remoteCluster, remoteDomain } = leaf;
    // A server's names stand in keys too.
    return own + 3 * heapBytes([remoteId, remoteAccount, remoteName, remoteCluster, remoteDomain]);
  }

  /** What the other end calls itself, or "". */
  get name(): string {
    return this.server?.remoteName || (this.peer?.name ?? "");
  }

  /** The only way to another state. */
  enter(event: LinkEvent): void {
    setState(this, after(LINK_LIFE, this.state, event, "link"));
  }
}

/** What the log was told of a link within a minute. */
export interface LogLines {
  readonly since: Millis;
  written: number;
  /** What it may not do, and tried: by hash, as subjects are as long as a peer likes. */
  readonly violations: Set<number>;
  /** Lines left out. */
  hidden: number;
}

function setState(link: { state: LinkState }, state: LinkState): void {
  link.state = state;
}

/** Neither closed nor about to be. */
export function isOpen({ state }: Link): boolean {
  return state !== "closing" && state !== "closed";
}

export interface LinkOrigin {
  readonly host: string;
  readonly port: number;
  readonly connectionType: ConnectionType;
  readonly label: string;
  readonly tls: TlsState | null;
  readonly cookies: Cookies | null;
  readonly deflate: boolean;
  readonly maxPayload: number;
  readonly maxSubscriptions: number;
}

const SERVER: RequesterId = { user: "" };
/** Open requests keep who asked, also when its link has gone. */
const MAX_IDENTITY = 128;

/** `link`: null for the server itself. */
export function askerOf(link: Link | null): RequesterId {
  if (link === null) return SERVER;
  if (link.asker !== null) return link.asker;
  const identity = link.user?.identity ?? "";
  return (link.asker = {
    account: link.account.name,
    share: link.route === null ? link.account.caches : null,
    user: identity.length > MAX_IDENTITY ? sha256(utf8Bytes(identity)).join() : identity,
    network: networkOf(link.host),
    isGone: false,
  });
}
