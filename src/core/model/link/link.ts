/**
 * A connection of any kind, and the subscriptions that it holds. `Link` is plain state; its
 * behaviour is in `links/` and `routing/`. Fields that messages touch are flat, and all fields are
 * set in one order, so that the hot path stays monomorphic. The rest is in `link-parts.ts`.
 */
import type { Account } from "../account/account.ts";
import { after } from "../../contract/state-table.ts";
import {
  LINK_LIFE,
  LINK_PHASES,
  type LinkEvent,
  type LinkPhase,
  type LinkState,
} from "../../contract/link-state.ts";
import { type Latin1, latin1Bytes, utf8Bytes } from "../../bytes/ascii.ts";
import { sha256 } from "../../bytes/sha256.ts";
import { networkOf } from "../../bytes/network.ts";
import type { LinkPermissions, SubjectFilter } from "./permissions.ts";
import type {
  AcceptedUser,
  ConnectionType,
  LinkId,
  Millis,
  TlsState,
} from "../../contract/contract.ts";
import type { Message } from "../message.ts";
import { ParseState } from "../../protocol/parse-state.ts";
import type { Backlog, Waits } from "../flow/backlog.ts";
import type { Cookies } from "./credentials.ts";
import type { LinkKind } from "./kinds.ts";
import type { LeafState } from "./leaf-state.ts";
import type { RouteState } from "./route-state.ts";
import type { PeerState } from "./peer-state.ts";
import type { TextMap } from "../../subject/text-map.ts";
import type { BufferPool } from "../../bytes/buffer-pool.ts";
import { heapBytes } from "../heap-bytes.ts";
import { Outbox } from "../flow/outbox.ts";
import { ProducerStats } from "../flow/producer-stats.ts";
import { PacedOutput } from "../flow/paced-output.ts";
import type { TrackedReplies } from "../requests/tracked-replies.ts";
import type { RequesterId } from "../requests/requesters.ts";
import { Deadlines, Login, Shutdown } from "./link-parts.ts";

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
  /** It gets the messages of its account's stream imports, as a client does. */
  readonly takesImports?: boolean;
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

/** What CONNECT said, for monitoring and events. */
export interface PeerNames {
  name: string;
  lang: string;
  version: string;
}

export class Link {
  readonly id: LinkId;
  readonly kind: LinkKind;
  /** The position in `LINK_LIFE`, and the state that this phase belongs to. `enter` sets both. */
  readonly phase: LinkPhase = "awaitingConnect";
  readonly state: LinkState = "awaitingConnect";
  /** On a route, the account that the current line is about. */
  account: Account;
  readonly out: Outbox;
  /** The send window of a leaf link. Null where the transport alone sets the pace. */
  readonly paced: PacedOutput | null;
  readonly parse: ParseState;
  /** Output bytes that the transport has not written yet. */
  queued = 0;
  /** The link is on the engine's list of links to flush. */
  dirty = false;

  // Options from CONNECT.
  echo = true;
  verbose = true;
  pedantic = true;
  headers = false;
  noResponders = false;

  // Permissions and limits.
  permissions: LinkPermissions | null = null;
  /** The publish permissions, whose verdicts the match cache keeps. Null permits everything. */
  publishFilter: SubjectFilter | null = null;
  /** The current message is permitted only as the answer to a request (`allow_responses`). */
  isAnswering = false;
  /** Each delivery must be checked: for deny lists, tracked replies or a leaf's send filter. */
  checksDelivery = false;
  /** The number of jobs that are checking the link's subscriptions against new permissions. */
  reconsidering = 0;
  /** The reply subjects that `allow_responses` lets this link publish to. */
  replies: TrackedReplies | null = null;
  maxPayload: number;
  maxSubscriptions: number;

  /** Subscriptions by sid, or by the key that another server unsubscribes with. */
  subs: TextMap<Subscription> | null = null;
  /** The memory that the subscriptions take. */
  subscriptionBytes = 0;
  /** The link has subscribed since its last PING. */
  hasNewInterest = false;
  leaf: LeafState | null = null;
  route: RouteState | null = null;

  // Traffic and keepalive.
  inMsgs = 0;
  inBytes = 0;
  outMsgs = 0;
  outBytes = 0;
  lastActivity: Millis;
  /** When the peer last sent any byte, and when the transport last took output. */
  lastByte: Millis;
  lastDrain: Millis;
  pingsOut = 0;
  pingSent: Millis = 0;
  /** In milliseconds; 0 until it is measured. */
  rtt = 0;
  rttAt: Millis = 0;

  // Backpressure on the link as a producer.
  readonly share = new ProducerStats();
  /** Reading is paused because a receiver is slower. */
  stalled = false;
  stalledAt: Millis = 0;
  /** The receivers that the paused link waits for. */
  readonly waitsFor = new Set<Link>();
  /** How long the link was paused in the last minute; null if it never was. */
  waits: Waits | null = null;

  // Backpressure from the link as a receiver.
  /** So much output is pending that producers should not add to it. */
  full = false;
  backlog: Backlog | null = null;
  /** How often a producer was paused for this link. */
  stalls = 0;
  /** A write missed its deadline, and the link was kept. */
  slow = false;
  /** An in-process client takes all output within one event loop turn, so it is never slow. */
  readsAtOnce = false;

  // Identity.
  /** The peer's address; a PROXY header may replace it. */
  host: string;
  port: number;
  readonly connectionType: ConnectionType;
  /** The WebSocket uses permessage-deflate, so S2 would gain nothing. */
  deflate: boolean;
  tls: TlsState | null;
  readonly opened: Millis;
  /** The prefix of the link's log lines. */
  label: string;
  user: AcceptedUser | null = null;
  peer: PeerNames | null = null;
  /** The identity that the link's pending requests are charged to; made for the first one. */
  asker: RequesterId | null = null;
  logLines: LogLines | null = null;

  readonly login: Login;
  readonly deadlines = new Deadlines();
  readonly shutdown = new Shutdown();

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
    this.login = new Login(where.cookies);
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
    const own = made + heapBytes([this.peer, this.login.credentials], true);
    if (leaf === null) return own;
    const { remoteId, remoteAccount, remoteName, remoteCluster, remoteDomain } = leaf;
    // A server's names stand in keys too.
    return own + 3 * heapBytes([remoteId, remoteAccount, remoteName, remoteCluster, remoteDomain]);
  }

  /** What the other end calls itself, or "". */
  get name(): string {
    return this.server?.remoteName || (this.peer?.name ?? "");
  }

  /** A CONNECT was received or sent, or `no_auth_user` stood in for it. Stays true after closing. */
  get hasConnect(): boolean {
    const phase = this.shutdown.lastPhase ?? this.phase;
    return phase !== "awaitingConnect" && phase !== "anonymous" && phase !== "awaitingInfo";
  }

  /** The peer is a server, and the handshake with it is complete. Stays true after closing. */
  get isRegistered(): boolean {
    return (this.shutdown.lastPhase ?? this.phase) === "registered";
  }

  /** Moves to the next phase. Throws if `LINK_LIFE` does not allow the event in this phase. */
  enter(event: LinkEvent): void {
    const next = after(LINK_LIFE, this.phase, event, "link");
    if (event === "close") this.shutdown.lastPhase = this.phase;
    setPhase(this, next);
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

function setPhase(link: { phase: LinkPhase; state: LinkState }, phase: LinkPhase): void {
  link.phase = phase;
  link.state = LINK_PHASES[phase].state;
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
    share: link.kind.carriesManyAccounts ? null : link.account.caches,
    user: identity.length > MAX_IDENTITY ? sha256(utf8Bytes(identity)).join() : identity,
    network: networkOf(link.host),
    isGone: false,
  });
}
