/** `/connz`: clients and leaf links, open or closed, filtered, sorted and paged. */
import {
  collide,
  type Engine,
  gather,
  isValidLiteral,
  KIND_CLIENT,
  KIND_LEAF,
  type Latin1,
  latin1ToUtf8,
  type Link,
  type Millis,
  some,
  sorted,
  utf8ToLatin1,
  type Task,
} from "../../core/index.ts";
import {
  type ConnectionSnapshot,
  type SubscriptionSnapshot,
  snapshotLink,
  subscriptionsOf,
} from "../connection-snapshot.ts";
import { type ConnzSort, compareBy, isConnzSort } from "./connz-sort.ts";
import { roundTrip, dated, uptime } from "../formats.ts";
import { type Json, type JsonObject, LazyList, omit } from "../json.ts";
import {
  MonitorError,
  type Query,
  paging,
  queryBool,
  queryInt,
  querySubs,
  queryText,
  queryUint,
} from "../query.ts";
import type { MonitorState } from "../state.ts";

export interface ConnzOptions {
  readonly sort?: string;
  /** Include users, accounts and certificates. */
  readonly auth?: boolean;
  readonly subscriptions?: boolean;
  readonly subscriptionsDetail?: boolean;
  readonly offset?: number;
  readonly limit?: number;
  /** Report only this connection. 0 means all. */
  readonly cid?: number;
  readonly state?: "open" | "closed" | "all";
  readonly user?: string;
  readonly account?: string;
  /** Report only connections with a subscription that overlaps this subject. Requires `account`. */
  readonly filterSubject?: string;
  readonly mqttClient?: string;
}

export function connzOptions(query: Query): ConnzOptions {
  const sort = queryText(query, "sort");
  const auth = queryBool(query, "auth");
  const { subscriptions, detail } = querySubs(query);
  const offset = queryInt(query, "offset");
  const limit = queryInt(query, "limit");
  const cid = queryUint(query, "cid");
  return {
    sort,
    auth,
    subscriptions,
    subscriptionsDetail: detail,
    offset,
    limit,
    cid,
    state: stateOf(queryText(query, "state")),
    user: queryText(query, "user"),
    account: queryText(query, "acc"),
    mqttClient: queryText(query, "mqtt_client"),
  };
}

function stateOf(text: string): "open" | "closed" | "all" {
  switch (text.toLowerCase()) {
    case "":
    case "open":
      return "open";
    case "closed":
      return "closed";
    case "any":
    case "all":
      return "all";
    default:
      throw new MonitorError(400, `Error decoding state for ${text}`);
  }
}

export function* connz(state: MonitorState, options: ConnzOptions = {}): Task<JsonObject> {
  const sort = sortOf(options);
  const { cid = 0, account = "", user = "", mqttClient = "" } = options;
  const filter = utf8ToLatin1(options.filterSubject === ">" ? "" : (options.filterSubject ?? ""));
  if (filter !== "" && account === "") {
    throw new MonitorError(400, "filter by subject only valid with account filtering");
  }
  const page = paging(cid > 0 ? { ...options, limit: 1 } : options);
  const head = { now: dated(state, state.now), num_connections: 0, total: 0, ...page };
  if (account !== "" && !state.engine.accounts.isKnown(account)) {
    return { server_id: "", ...head, connections: null };
  }
  const all = yield* candidates(state, options, filter);
  const found = yield* gather(all, (one) =>
    (cid === 0 || cidOf(one) === cid) &&
    (user === "" || snapshotOf(one).authorizedUser === user) &&
    (mqttClient === "" || snapshotOf(one).mqttClient === mqttClient)
      ? one
      : undefined,
  );
  const inOrder = yield* ordered(found, sort, state.now);
  const shown = inOrder.slice(page.offset, page.offset + page.limit);
  return {
    server_id: state.engine.options.serverId,
    ...head,
    num_connections: shown.length,
    total: found.length,
    connections: LazyList.of(shown, (one) => connection(snapshotOf(one), state, options)),
  };
}

/** An open link, or a snapshot. Thousands of snapshots at once would cause full garbage collections. */
type Listed = Link | ConnectionSnapshot;

const cidOf = (one: Listed): number => ("cid" in one ? one.cid : one.id);
const snapshotOf = (one: Listed): ConnectionSnapshot => ("cid" in one ? one : snapshotLink(one));

/** Other values than the cid can change meanwhile, so a sort by them needs the snapshots first. */
function* ordered(all: readonly Listed[], sort: ConnzSort, now: Millis): Task<Listed[]> {
  if (sort === "cid") return yield* sorted(all, (a, b) => cidOf(a) - cidOf(b));
  return yield* sorted(yield* gather(all, snapshotOf), compareBy(sort, now));
}

function sortOf(options: ConnzOptions): ConnzSort {
  const sort = options.sort ?? "";
  if (sort === "") return "cid";
  if (!isConnzSort(sort)) throw new MonitorError(400, `invalid sorting option: ${sort}`);
  if ((sort === "stop" || sort === "reason") && options.state !== "closed") {
    throw new MonitorError(400, `sort by ${sort} only valid on closed connections`);
  }
  return sort;
}

/** Selects connections by state, account and subject. The caller applies the other filters. */
function* candidates(state: MonitorState, options: ConnzOptions, filter: Latin1): Task<Listed[]> {
  const { account = "", state: which = "open" } = options;
  const list: Listed[] = which === "closed" ? [] : yield* openLinks(state.engine, account, filter);
  const isWanted = overlapping(filter);
  if (which !== "open") {
    for (const one of state.closed.entries) {
      yield;
      if (account !== "" && one.account !== account) continue;
      if (filter === "" || (yield* some(one.subscriptions, isWanted))) list.push(one);
    }
  }
  return list;
}

/** The open connections: all clients, and the leaf links that have finished their handshake. */
export function* openLinks(engine: Engine, name: string, filter: Latin1): Task<Link[]> {
  const account = engine.accounts.get(name);
  const all = yield* gather(engine.links, (link) =>
    (account === undefined || link.account === account) &&
    (link.kind === KIND_LEAF ? link.isRegistered : link.kind === KIND_CLIENT)
      ? link
      : undefined,
  );
  if (filter === "" || account === undefined) return all;
  const found: Link[] = [];
  const isWanted = overlapping(filter);
  // For a literal subject, a sublist lookup is faster than scanning every link.
  if (isValidLiteral(filter)) {
    const subscribers = new Set<Link>();
    yield* account.sublist.eachMatching(filter, ({ link }) => subscribers.add(link));
    return yield* gather(all, (link) => (subscribers.has(link) ? link : undefined));
  }
  for (const link of all) {
    yield;
    if (yield* some(subscriptionsOf(link), isWanted)) found.push(link);
  }
  return found;
}

function overlapping(filter: Latin1): (sub: { readonly subject: Latin1 }) => boolean {
  return ({ subject }) => collide(subject, filter);
}

/** The JSON for one connection. */
function connection(
  one: ConnectionSnapshot,
  state: Pick<MonitorState, "engine" | "now">,
  options: ConnzOptions,
): JsonObject {
  const until = one.stop ?? state.now;
  const { tls } = one;
  const auth = options.auth === true ? one : null;
  const detail = options.subscriptionsDetail === true;
  const { subscriptions, subscriptionCount: count } = one;
  const subjects =
    options.subscriptions === true && !detail
      ? LazyList.of(subscriptions, (sub) => latin1ToUtf8(sub.subject), count)
      : undefined;
  const details = detail
    ? LazyList.of(subscriptions, (sub) => subscriptionDetail(sub, one), count)
    : undefined;
  return {
    cid: one.cid,
    kind: one.kind,
    type: omit(one.type),
    ip: one.ip,
    port: one.port,
    start: dated(state, one.start),
    last_activity: dated(state, one.lastActivity),
    stop: one.stop === null ? undefined : dated(state, one.stop),
    reason: one.reason ?? undefined,
    rtt: roundTrip(one.rtt),
    uptime: uptime(until - one.start),
    idle: uptime(until - one.lastActivity),
    pending_bytes: one.pendingBytes,
    in_msgs: one.inMsgs,
    out_msgs: one.outMsgs,
    in_bytes: one.inBytes,
    out_bytes: one.outBytes,
    stalls: omit(one.stalls),
    subscriptions: one.subscriptionCount,
    name: omit(one.name),
    lang: omit(one.lang),
    version: omit(one.version),
    tls_version: omit(tls?.version),
    tls_cipher_suite: omit(tls?.cipher),
    tls_peer_certs: auth === null ? undefined : omit(certificates(one)),
    tls_first: omit(tls?.isFirst),
    authorized_user: omit(auth?.authorizedUser),
    account: auth === null || auth.account === "$G" ? undefined : omit(auth.account),
    subscriptions_list: omit(subjects),
    subscriptions_list_detail: omit(details),
    jwt: omit(auth?.jwt),
    issuer_key: omit(auth?.issuerKey),
    name_tag:
      auth === null || (one.stop !== null && auth.account === "$G")
        ? undefined
        : omit(auth.nameTag),
    tags: omit(auth?.tags),
    mqtt_client: omit(one.mqttClient),
    proxy: one.proxyKey === "" ? undefined : { key: one.proxyKey },
  };
}

function certificates(one: ConnectionSnapshot): readonly Json[] {
  const peers = one.tls?.peerCertificates ?? [];
  return peers.map((peer) => ({
    subject: omit(peer.subject),
    spki_sha256: omit(peer.spkiSha256),
    cert_sha256: omit(peer.certSha256),
  }));
}

function subscriptionDetail(sub: SubscriptionSnapshot, owner: ConnectionSnapshot): JsonObject {
  const closed = owner.stop !== null;
  return {
    account: closed ? omit(owner.account) : undefined,
    account_tag: closed ? omit(owner.nameTag) : undefined,
    subject: latin1ToUtf8(sub.subject),
    qgroup: omit(latin1ToUtf8(sub.queue)),
    sid: latin1ToUtf8(sub.sid),
    msgs: sub.delivered,
    max: closed ? undefined : omit(sub.max),
    cid: owner.cid,
  };
}
