/**
 * An account: an isolated subject space with its subscriptions, match cache, links and announced
 * interest.
 */
import { IdMap } from "../../contract/id-map.ts";
import { type Latin1, latin1, utf8ToLatin1 } from "../../bytes/ascii.ts";
import type { InterestTable } from "../interest/interest.ts";
import type { Link, Subscription } from "../link/link.ts";
import type { BufferPool } from "../../bytes/buffer-pool.ts";
import type { Message } from "../message.ts";
import { AckCache } from "../../subject/ack-cache.ts";
import { InboxCache } from "../../subject/inbox-cache.ts";
import type { CacheShare } from "../../subject/cache-budget.ts";
import { hashBytes, type HashKey } from "../../subject/hash.ts";
import { LongTextMap } from "../../subject/long-text-map.ts";
import { MatchCache } from "../../subject/match-cache.ts";
import { hasWildcard } from "../../subject/subject.ts";
import { Sublist } from "../../subject/sublist.ts";
import type { ServiceExportSpec } from "./exports.ts";
import type { AccountSpec } from "./account-spec.ts";
import { Match, type MatchResult } from "./match.ts";
import type { TrackedReplies } from "../requests/tracked-replies.ts";
import { SharedResults } from "./shared-results.ts";
import type { MappedReplies } from "../requests/mapped-replies.ts";

const [DOLLAR, UNDERSCORE] = [36, 95];
/**
 * The estimated size of a removed subscription without its strings, plus the remains of its closed
 * link (see `release-memory.ts`).
 */
const REMOVED_SUB_BYTES = 4096;

export interface AccountLimits {
  /** -1 = unlimited. */
  readonly maxConnections: number;
  readonly maxLeafNodes: number;
  readonly maxSubscriptions: number;
  readonly maxPayload: number;
}

export const NO_LIMITS: AccountLimits = {
  maxConnections: -1,
  maxLeafNodes: -1,
  maxSubscriptions: -1,
  maxPayload: -1,
};

/** The destination and sampling rate for traces that only a `traceparent` header asks for. */
export interface TraceDestination {
  readonly destination: string;
  /** Percent. */
  readonly sampling: number;
}

export class Account {
  readonly name: string;
  /** The name as it appears in route control lines. */
  readonly wireName: Latin1;
  /** The name shown in logs: `name` or `name/nametag`. */
  label: string;
  readonly sublist = new Sublist<Subscription>(({ id }) => id);
  readonly interest: InterestTable;
  /** Links bound to this account. */
  readonly clients = new IdMap<Link>();
  readonly leaves = new IdMap<Link>();
  /** The number of leaf links per remote server and remote account. */
  readonly leafPeers = new LongTextMap<number>();
  /** The accepted leaf links that a new link with the same key replaces. */
  readonly leavesByName = new LongTextMap<readonly Link[]>();
  /** The account's share of the cache memory budget. */
  readonly caches: CacheShare;
  /** The estimated memory of its subscriptions, including their shadows in other accounts. */
  subscriptionBytes = 0;
  /** The memory that its links are charged towards `max_connection_memory`. */
  connectionBytes = 0;
  /** The permission sets included in `connectionBytes`, with the number of links that use each. */
  readonly chargedRules = new Map<{ readonly bytes: number }, number>();
  limits: AccountLimits = NO_LIMITS;
  /** The account's connections on other servers, which count towards its limits. */
  elsewhere: { readonly clients: number; readonly leaves: number } = { clients: 0, leaves: 0 };
  msgTrace: TraceDestination | null = null;
  inMsgs = 0;
  inBytes = 0;
  outMsgs = 0;
  outBytes = 0;
  /** The account's subject mappings, or null. */
  mappings: Mappings | null = null;
  /** The definition in force; null for an account that has none. */
  spec: AccountSpec | null = null;
  /** Services that others may import. */
  exports: readonly ServiceExportSpec[] = [];
  /** Null unless an export has latency tracking. */
  latency: LatencyObserver | null = null;
  /** Pending requests: those that this account must answer, and those that it waits for. */
  responses: PendingResponses | null = null;
  awaited: { readonly size: number } | null = null;
  /**
   * The reply subjects of requests that came through a gateway. Local clients may publish to these,
   * and to no other subject with a gateway prefix.
   */
  gatewayReplies: TrackedReplies | null = null;
  /** The replies whose gateway prefix was removed here. Null on a server without gateways. */
  mappedReplies: MappedReplies | null = null;
  /** Notified of each client or leaf subscription, on behalf of the account's imports. */
  observer: SubscriptionObserver | null = null;
  /** Called with the subject of each subscription that enters or leaves the sublist. */
  onInterestChange: ((subject: Latin1) => void) | null = null;
  readonly #cache: MatchCache<Match>;
  readonly #acks = new AckCache<MatchResult>();
  readonly #inboxes = new InboxCache<Match>();
  readonly #results: SharedResults;
  #gatewaySubs = 0;

  constructor(
    name: string,
    key: HashKey,
    caches: CacheShare,
    pool: BufferPool,
    interest: InterestTable,
  ) {
    this.name = name;
    this.wireName = utf8ToLatin1(name);
    this.caches = caches;
    this.#results = new SharedResults(pool, caches);
    this.label = name;
    this.interest = interest;
    this.#cache = new MatchCache(key, caches);
  }

  /** This account's loop detection subject. */
  get lds(): Latin1 {
    return this.interest.lds;
  }

  /** The name from the account's JWT, or else its own name. */
  get nameTag(): string {
    const { name, label } = this;
    return label === name ? name : label.slice(name.length + 1);
  }

  get cachedSubjects(): number {
    return this.#cache.count;
  }

  get cacheMisses(): number {
    return this.#cache.misses;
  }

  insert(sub: Subscription): void {
    this.sublist.insert(sub.subject, sub);
    if (sub.link.gateway !== null) this.#gatewaySubs++;
    this.onInterestChange?.(sub.subject);
    this.#clearPrefixCaches();
    this.#cache.forget(sub.subject);
  }

  remove(sub: Subscription): void {
    if (!this.sublist.remove(sub.subject, sub)) return;
    if (sub.link.gateway !== null) this.#gatewaySubs--;
    this.onInterestChange?.(sub.subject);
    this.touch(sub);
    // Cached results that match a wildcard are only corrected at their next lookup. Until then they
    // keep the removed subscription alive, so charge the cache for it.
    if (this.#cache.count === 0 || !hasWildcard(sub.subject)) return;
    this.#cache.grow(keptBy(sub.receiver?.target ?? sub));
  }

  /** As in nats-server, the interest of other clusters does not count. */
  get subscriptionCount(): number {
    return this.sublist.count - this.#gatewaySubs;
  }

  /** Removes a link's closed subscriptions by a full scan, after `remove` threw. */
  purge(link: Link): void {
    const before = this.sublist.count;
    this.sublist.purge((sub) => sub.link === link && sub.closed);
    if (link.gateway !== null) this.#gatewaySubs -= before - this.sublist.count;
    this.forgetResults();
  }

  /** Call when the weight of a peer's queue subscription changed. */
  weightChanged(sub: Subscription): void {
    this.sublist.touch(sub.subject);
    this.touch(sub);
  }

  /** Call when something else that results are built from changed: `max`, a link's permissions. */
  touch(sub: Subscription): void {
    this.#results.forget(sub.subject);
    this.#clearPrefixCaches();
    this.#cache.forget(sub.subject);
  }

  /** Forgets all results, after a change that is not bound to a subject. */
  forgetResults(): void {
    this.#results.clear();
    this.#clearPrefixCaches();
    this.#cache.clear();
  }

  /** Returns the receivers of a message's subject, from the cache if possible. */
  resolve(m: Message): Match {
    return this.known(m) ?? remember(m, this.#cache.get(m) ?? this.#match(m), this.#cache);
  }

  /** Like `resolve`, for a reply subject that is probably used once. Ignores `m.hash`. */
  resolveReply(m: Message, key: HashKey): Match {
    const ofInbox = this.#inboxes.get(m);
    if (ofInbox !== null) return ofInbox;
    m.hash = hashBytes(key, m.bytes, m.subjectStart, m.subjectEnd);
    const match = this.#cache.get(m) ?? this.#match(m, m.bytes[m.subjectStart] === UNDERSCORE);
    if (match.isShared && !match.result.isFiltered) this.#inboxes.offer(m, this.sublist, match);
    return match;
  }

  /** Like `resolve`, but the `Match` is specific to the subject and can cache permission checks. */
  resolveForFilters(m: Message): Match {
    const known = this.known(m) ?? this.#cache.get(m);
    const match =
      known !== null && !known.isShared ? known : this.#own(m, known?.result ?? this.#resultOf(m));
    return remember(m, match, this.#cache);
  }

  /** The match that `resolve` last stored on this message, or null if it is out of date. */
  known(m: Message): Match | null {
    return m.matchedIn === this.#cache.state ? m.match : null;
  }

  #clearPrefixCaches(): void {
    this.#acks.clear();
    this.#inboxes.clear();
  }

  /** The permission checks of an inbox would never be used again, and would displace others. */
  #match(m: Message, isInbox = false): Match {
    const ofAck = this.#acks.get(m);
    if (ofAck !== null && !ofAck.isFiltered) return ofAck.shared;
    const result = this.#resultOf(m);
    if (result.isFiltered && isInbox) return result.shared;
    if (result.isFiltered || m.bytes[m.subjectStart] === DOLLAR) return this.#own(m, result);
    this.#cache.set(m, result.shared);
    return result.shared;
  }

  /**
   * Creates a per-subject `Match`. If the cache declines it, the shared one serves just as well.
   */
  #own(m: Message, result: MatchResult): Match {
    const own = new Match(result, this.#cache);
    return this.#cache.set(m, own) ? own : result.shared;
  }

  #resultOf(m: Message): MatchResult {
    const known = this.#acks.get(m);
    if (known !== null) return known;
    const subject = latin1(m.bytes, m.subjectStart, m.subjectEnd);
    const result = this.#results.of(this.sublist.buckets(subject));
    this.#acks.offer(m, subject, this.sublist, result);
    return result;
  }
}

/** The memory that a cached result retains by holding this removed subscription. */
function keptBy({ subject, queue, sid, origin }: Subscription): number {
  return REMOVED_SUB_BYTES + 2 * (subject.length + queue.length + sid.length + origin.length);
}

function remember(m: Message, match: Match, cache: MatchCache<Match>): Match {
  m.match = match;
  m.matchedIn = cache.keepState();
  return match;
}

export interface Mappings {
  /** The source patterns. The first that matches a subject applies. */
  readonly sources: readonly Latin1[];
  /**
   * Returns true if a mapping delivered or dropped the message, so the caller must not deliver it.
   * `narrow` chooses among the receivers of a peer's mapped message.
   */
  take(link: Link, m: Message, narrow?: (link: Link, m: Message, match: Match) => Match): boolean;
  /** The mapped subject, or null if it is unchanged. An empty subject drops the message. */
  choose(m: Message): { readonly text: Latin1 } | null;
}

export interface LatencyObserver {
  /** Called with each message that a link publishes in the account. */
  observe(link: Link, m: Message): void;
}

export interface PendingResponses {
  readonly size: number;
  /** Whether the subject is the reply subject of a pending request. */
  awaits(subject: string): boolean;
  /** Whether the message is a forged reply to this account on this server. */
  isForged(m: Message): boolean;
  /** The pending requests, oldest first. */
  pending(): IterableIterator<PendingResponse>;
}

interface PendingResponse {
  /** The reply subject that the responder was given. */
  readonly subject: Uint8Array;
  /** The requester's account and its original reply subject. */
  readonly importer: Account;
  readonly bytes: Uint8Array;
}

export interface SubscriptionObserver {
  added(sub: Subscription): void;
  removed(sub: Subscription): void;
  /** The weight of a peer's queue subscription changed by `delta`. */
  weightChanged(sub: Subscription, delta: number): void;
}
