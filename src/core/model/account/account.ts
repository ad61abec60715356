/**
 * An isolated subject space: its subscriptions, the cache of what subjects lead to, its links and the
 * interest that its leaf links announce.
 */
import { IdMap } from "../../contract/id-map.ts";
import { type Latin1, latin1, utf8ToLatin1 } from "../../bytes/ascii.ts";
import type { InterestTable } from "../interest/interest.ts";
import type { Link, Subscription } from "../link/link.ts";
import type { BufferPool } from "../../bytes/buffer-pool.ts";
import type { Message } from "../message.ts";
import { AckCache } from "../../subject/ack-cache.ts";
import type { CacheShare } from "../../subject/cache-budget.ts";
import type { HashKey } from "../../subject/hash.ts";
import { LongTextMap } from "../../subject/long-text-map.ts";
import { MatchCache } from "../../subject/match-cache.ts";
import { hasWildcard } from "../../subject/subject.ts";
import { Sublist } from "../../subject/sublist.ts";
import type { ServiceExportSpec } from "./exports.ts";
import type { AccountSpec } from "./account-spec.ts";
import { Match, type MatchResult } from "./match.ts";
import type { TrackedReplies } from "../requests/tracked-replies.ts";
import { SharedResults } from "./shared-results.ts";

const DOLLAR = 36;
/** A subscription that has gone, without its names, and what is left of its link once that has closed (`release-memory.ts`). */
const GONE_BYTES = 4096;
/** After so many of them what was not looked up since is forgotten: clients that come and go reach no bound. */
const MAX_GONE = 2048;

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

/** Where traces go that a message's `traceparent` alone asks for, and for which part of such messages. */
export interface TraceDestination {
  readonly destination: string;
  /** Percent. */
  readonly sampling: number;
}

export class Account {
  readonly name: string;
  /** As lines of routes name it. */
  readonly wireName: Latin1;
  /** As logs show it: the name, or `name/nametag`. */
  label: string;
  readonly sublist = new Sublist<Subscription>(({ id }) => id);
  readonly interest: InterestTable;
  /** Links bound to this account. */
  readonly clients = new IdMap<Link>();
  readonly leaves = new IdMap<Link>();
  /** How many of those leaf links lead to one account of one server. */
  readonly leafPeers = new LongTextMap<number>();
  /** This account's loop detection subject. */
  readonly lds: Latin1;
  /** What it may keep of answers that can be worked out again. */
  readonly caches: CacheShare;
  /** What its subscriptions weigh, with their shadows in other accounts. */
  subscriptionBytes = 0;
  /** What its links count for towards `max_connection_memory`. */
  connectionBytes = 0;
  /** The rules of users that count into it, and how many links have each. */
  readonly weighedRules = new Map<{ readonly bytes: number }, number>();
  limits: AccountLimits = NO_LIMITS;
  /** Links of this account at other servers, which count for its limits. */
  elsewhere: { readonly clients: number; readonly leaves: number } = { clients: 0, leaves: 0 };
  msgTrace: TraceDestination | null = null;
  inMsgs = 0;
  inBytes = 0;
  outMsgs = 0;
  outBytes = 0;
  /** Other subjects for messages of this account; null = none. */
  mappings: Mappings | null = null;
  /** The definition in force; null for an account that has none. */
  spec: AccountSpec | null = null;
  /** Services that others may import. */
  exports: readonly ServiceExportSpec[] = [];
  /** Answers to requests of other accounts, and answers of others that requesters here wait for. */
  responses: OwedAnswers | null = null;
  awaited: { readonly size: number } | null = null;
  /** Replies of requests that came through a gateway: only they lead back there, and clients here may answer to them. */
  gatewayReplies: TrackedReplies | null = null;
  /** Told of every subscription of a client or leaf: its imports; null = none. */
  observer: SubscriptionObserver | null = null;
  /** Called with the subject of each subscription that enters or leaves the sublist. */
  onInterestChange: ((subject: Latin1) => void) | null = null;
  readonly #cache: MatchCache<Match>;
  readonly #acks = new AckCache<MatchResult>();
  readonly #results: SharedResults;
  #gone = 0;

  constructor(
    name: string,
    key: HashKey,
    caches: CacheShare,
    pool: BufferPool,
    lds: Latin1,
    interest: InterestTable,
  ) {
    this.name = name;
    this.wireName = utf8ToLatin1(name);
    this.caches = caches;
    this.#results = new SharedResults(pool, caches);
    this.label = name;
    this.lds = lds;
    this.interest = interest;
    this.#cache = new MatchCache(key, caches);
  }

  /** The name that its token gives it, or else its own. */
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
    this.onInterestChange?.(sub.subject);
    this.#acks.clear();
    this.#cache.forget(sub.subject);
  }

  remove(sub: Subscription): void {
    if (!this.sublist.remove(sub.subject, sub)) return;
    this.onInterestChange?.(sub.subject);
    this.#results.clear();
    this.#acks.clear();
    this.#cache.forget(sub.subject);
    // Results for a pattern are put right when they are looked up next. Until then they hold what has gone.
    if (this.#cache.count === 0 || !hasWildcard(sub.subject)) return;
    this.#cache.grow(keptBy(sub.receiver?.target ?? sub));
    if (++this.#gone % MAX_GONE === 0) this.caches.shrank(this.#cache, this.#cache.age());
  }

  /** Takes out whatever a link has lost, where `remove` failed. */
  purge(link: Link): void {
    this.sublist.purge((sub) => sub.link === link && sub.closed);
    this.forgetResults();
  }

  /** A leaf's queue group has another number of members. */
  reweighed(sub: Subscription): void {
    this.sublist.touch(sub.subject);
    this.touch(sub);
  }

  /** Call when something else that results are built from changed: `max`, a link's permissions. */
  touch(sub: Subscription): void {
    this.#results.clear();
    this.#acks.clear();
    this.#cache.forget(sub.subject);
  }

  /** Forgets all results, after a change that is not bound to a subject. */
  forgetResults(): void {
    this.#results.clear();
    this.#acks.clear();
    this.#cache.clear();
  }

  /** The answer for a message's subject, from the cache where it is still right. */
  resolve(m: Message): Match {
    return this.known(m) ?? remember(m, this.#cache.get(m) ?? this.#match(m), this.#cache);
  }

  /** The same, with room for what filters say of this very subject. */
  resolveForFilters(m: Message): Match {
    const known = this.known(m) ?? this.#cache.get(m);
    const match =
      known !== null && !known.isShared ? known : this.#own(m, known?.result ?? this.#resultOf(m));
    return remember(m, match, this.#cache);
  }

  /** What `resolve` said of this message last, as long as it is right. */
  known(m: Message): Match | null {
    return m.matchedIn === this.#cache.state ? m.match : null;
  }

  #match(m: Message): Match {
    const ofAck = this.#acks.get(m);
    if (ofAck !== null && !ofAck.isFiltered) return ofAck.shared;
    const result = this.#resultOf(m);
    if (result.isFiltered || m.bytes[m.subjectStart] === DOLLAR) return this.#own(m, result);
    this.#cache.set(m, result.shared);
    return result.shared;
  }

  /** Subjects that are not kept share one all the same: nobody would ask again what a filter said. */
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

/** What stays in memory for as long as a result holds this subscription. */
function keptBy({ subject, queue, sid, origin }: Subscription): number {
  return GONE_BYTES + 2 * (subject.length + queue.length + sid.length + origin.length);
}

function remember(m: Message, match: Match, cache: MatchCache<Match>): Match {
  m.match = match;
  m.matchedIn = cache.keepState();
  return match;
}

export interface Mappings {
  /** True: the message went on under another subject, or was dropped; it must not be delivered as it is. */
  take(link: Link, m: Message): boolean;
}

export interface OwedAnswers {
  readonly size: number;
  /** Whether a message on this subject would be an answer. */
  awaits(subject: string): boolean;
  /** Whether the message only looks like an answer to this account on this server. */
  disowns(m: Message): boolean;
  /** The answers that have not come yet, oldest first. */
  owed(): IterableIterator<OwedAnswer>;
}

interface OwedAnswer {
  /** What the responder was told to answer to. */
  readonly subject: Uint8Array;
  /** Who asked, and for which reply. */
  readonly importer: Account;
  readonly bytes: Uint8Array;
}

export interface SubscriptionObserver {
  added(sub: Subscription): void;
  removed(sub: Subscription): void;
  /** A leaf's queue group has another number of members; `delta` is the change. */
  reweighed(sub: Subscription, delta: number): void;
}
