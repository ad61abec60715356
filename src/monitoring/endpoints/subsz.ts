/** `/subsz` reports subscription statistics and, on request, lists the subscriptions. */
import {
  type Account,
  each,
  gather,
  isValidLiteral,
  type Latin1,
  latin1ToUtf8,
  sorted,
  type Subscription,
  utf8ToLatin1,
  type Task,
} from "../../core/index.ts";
import { dated } from "../formats.ts";
import { type JsonObject, omit } from "../json.ts";
import { MonitorError, type Query, paging, queryBool, queryInt, queryText } from "../query.ts";
import type { MonitorState } from "../state.ts";
import { accountTraffic } from "../traffic.ts";

export interface SubszOptions {
  readonly subscriptions?: boolean;
  readonly offset?: number;
  readonly limit?: number;
  readonly account?: string;
  /** List only the subscriptions that match this literal subject. */
  readonly test?: string;
}

export function subszOptions(query: Query): SubszOptions {
  return {
    subscriptions: queryBool(query, "subs"),
    offset: queryInt(query, "offset"),
    limit: queryInt(query, "limit"),
    test: queryText(query, "test"),
    account: queryText(query, "acc"),
  };
}

export function* subsz(state: MonitorState, options: SubszOptions = {}): Task<JsonObject> {
  const { account: only = "", test = "" } = options;
  const subject = utf8ToLatin1(test);
  if (test !== "" && !isValidLiteral(subject)) {
    throw new MonitorError(400, `invalid test subject, must be valid publish subject: ${test}`);
  }
  const accounts = yield* gather(state.engine.accounts.values(), (one) =>
    only === "" || one.name === only ? one : undefined,
  );
  const { offset, limit } = paging(options);
  const stats = yield* sublistStats(state, accounts);
  const found = options.subscriptions === true ? yield* subscriptions(accounts, subject) : [];
  return {
    server_id: state.engine.options.serverId,
    now: dated(state, state.now),
    ...stats,
    total: found.length,
    offset,
    limit,
    subscriptions_list: omit(yield* gather(found.slice(offset, offset + limit), entry)),
  };
}

/** The combined sublist statistics of these accounts. Each received message counts as a lookup. */
export function* sublistStats(state: MonitorState, accounts: Iterable<Account>): Task<JsonObject> {
  const stats = { count: 0, cached: 0, inserts: 0, removes: 0, lookups: 0, misses: 0 };
  for (const account of accounts) {
    stats.count += account.subscriptionCount;
    stats.cached += account.cachedSubjects;
    stats.inserts += account.sublist.inserts;
    stats.removes += account.sublist.removes;
    stats.lookups += (yield* accountTraffic(state, account)).all.inMsgs;
    stats.misses += account.cacheMisses;
    yield;
  }
  const hits = Math.max(0, stats.lookups - stats.misses);
  return {
    num_subscriptions: stats.count,
    num_cache: stats.cached,
    num_inserts: stats.inserts,
    num_removes: stats.removes,
    num_matches: stats.lookups,
    cache_hit_rate: stats.lookups === 0 ? 0 : hits / stats.lookups,
    max_fanout: 0,
    avg_fanout: 0,
  };
}

/** The subscriptions that match `test`, or all, in a stable order for paging. */
function* subscriptions(accounts: readonly Account[], test: Latin1): Task<Subscription[]> {
  const found: Subscription[] = [];
  const list = (sub: Subscription): void => {
    // As in nats-server, subscriptions from other servers are counted but not listed.
    if (!sub.link.kind.isServer) found.push(sub);
  };
  for (const { sublist } of accounts) {
    yield;
    yield* test === "" ? each(sublist, list) : sublist.eachMatching(test, list);
  }
  return yield* sorted(found, compareSubscriptions);
}

function compareSubscriptions(a: Subscription, b: Subscription): number {
  return a.link.id - b.link.id || compareTexts(a.sid, b.sid) || compareTexts(a.subject, b.subject);
}

const compareTexts = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);

function entry(sub: Subscription): JsonObject {
  return {
    account: omit(sub.account.name),
    account_tag: omit(sub.account.nameTag),
    subject: latin1ToUtf8(sub.subject),
    qgroup: omit(latin1ToUtf8(sub.queue)),
    sid: latin1ToUtf8(sub.sid),
    msgs: sub.delivered,
    max: omit(sub.max),
    cid: sub.link.id,
  };
}
