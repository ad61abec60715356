/** The dashboard's tables that need no history: clients, accounts and streams. */
import {
  each,
  gather,
  KIND_LEAF,
  latin1ToUtf8,
  NO_LIMIT,
  sorted,
  type Task,
} from "../../core/index.ts";
import { type ConnectionSnapshot, snapshotLink, subscriptionsOf } from "../connection-snapshot.ts";
import { openLinks } from "../endpoints/connz.ts";
import type { StreamView } from "../jetstream-view.ts";
import { MonitorError, type Query, queryBool, queryText, queryUint } from "../query.ts";
import type { MonitorState } from "../state.ts";
import { accountName } from "./account-names.ts";
import { compareNames, matching, pageOf } from "./paging.ts";
import type { AccountRow, ClientRow, StreamRow, Usage, Views } from "./views.ts";

const MAX_LISTED_CONSUMERS = 10;

export function* clients(state: MonitorState, query: Query): Task<Views["clients"]> {
  const all = yield* gather(yield* openLinks(state.engine, "", ""), (link) =>
    link.kind === KIND_LEAF ? undefined : clientRow(snapshotLink(link), state.now),
  );
  const found = yield* matching(all, query, (one) =>
    [
      one.cid,
      one.name,
      one.type,
      one.library,
      one.address,
      one.account,
      one.accountName,
      one.user,
    ].join(" "),
  );
  const column = (queryText(query, "sort") || "cid") as keyof ClientRow;
  if (found[0] !== undefined && !Object.hasOwn(found[0], column))
    throw new MonitorError(400, `clients cannot be sorted by ${column}`);
  const sign = queryBool(query, "descending") ? -1 : 1;
  const inOrder = yield* sorted(found, (a, b) => {
    const [x, y] = [a[column], b[column]];
    const order = typeof x === "number" ? x - Number(y) : compareNames(x, String(y));
    return sign * order || a.cid - b.cid;
  });
  return pageOf(inOrder, query);
}

function clientRow(one: ConnectionSnapshot, now: number): ClientRow {
  return {
    cid: one.cid,
    name: one.mqttClient || one.name,
    type: one.type || "nats",
    library: `${one.lang} ${one.version}`.trim(),
    address: one.port === 0 ? "in process" : `${one.ip}:${one.port}`,
    account: one.account,
    accountName: one.nameTag,
    user: one.authorizedUser,
    uptime: now - one.start,
    rtt: one.rtt,
    pending: one.pendingBytes,
    subscriptions: one.subscriptionCount,
    msgsIn: one.inMsgs,
    msgsOut: one.outMsgs,
    bytesIn: one.inBytes,
    bytesOut: one.outBytes,
  };
}

export function* subscriptions(state: MonitorState, query: Query): Task<Views["subscriptions"]> {
  const link = state.engine.links.get(queryUint(query, "cid"));
  if (link === undefined) throw new MonitorError(404, "this client is no longer connected");
  const page = pageOf(yield* gather(subscriptionsOf(link), (sub) => sub), query);
  const rows = page.rows.map(({ subject, queue, delivered }) => ({
    subject: latin1ToUtf8(subject),
    queue: latin1ToUtf8(queue),
    delivered,
  }));
  return { ...page, rows };
}

export function* accounts(state: MonitorState, query: Query): Task<Views["accounts"]> {
  const limitOf = (limit: number): number | null => (limit === NO_LIMIT ? null : limit);
  const lowerOf = (own: number, ofServer: number): number | null =>
    ofServer > 0 ? Math.min(limitOf(own) ?? ofServer, ofServer) : limitOf(own);
  // An account with limits per tier reports 0.
  const space = (used: number, limit: number): Usage => ({ used, limit: limit > 0 ? limit : null });
  const all = yield* gather(state.engine.accounts.values(), (account): AccountRow => {
    const { name, limits, elsewhere } = account;
    const store = state.jetstream?.account(name) ?? null;
    // Both limits apply across all servers, and leaf links also count as connections.
    const leaves = account.leaves.size + elsewhere.leaves;
    const connections = account.clients.size + elsewhere.clients + account.leaves.size;
    return {
      id: name,
      name: account.nameTag || name,
      isSystem: name === state.engine.options.systemAccount,
      connections: { used: connections, limit: limitOf(limits.maxConnections) },
      leaves: { used: leaves, limit: limitOf(limits.maxLeafNodes) },
      subscriptions: account.subscriptionCount,
      maxSubscriptions: lowerOf(limits.maxSubscriptions, state.engine.options.maxSubscriptions),
      maxPayload: lowerOf(limits.maxPayload, state.engine.options.maxPayload),
      memory: store && space(store.memory, store.maxMemory),
      storage: store && space(store.storage, store.maxStorage),
    };
  });
  const found = yield* matching(all, query, ({ id, name }) => `${id} ${name}`);
  const order = (a: AccountRow, b: AccountRow): number =>
    fullest(b) - fullest(a) || compareNames(a.name, b.name);
  return pageOf(yield* sorted(found, order), query);
}

/** The largest share of any of an account's limits that is in use. */
function fullest({ connections, leaves, memory, storage }: AccountRow): number {
  const share = (usage: Usage | null): number => (usage?.limit ? usage.used / usage.limit : 0);
  return Math.max(share(connections), share(leaves), share(memory), share(storage));
}

export function* streams(
  { jetstream, engine }: MonitorState,
  query: Query,
): Task<Views["streams"]> {
  const all: { readonly account: string; readonly stream: StreamView }[] = [];
  for (const account of jetstream?.accountNames() ?? []) {
    yield* each(jetstream?.account(account)?.streams() ?? [], (stream) =>
      all.push({ account, stream }),
    );
    yield;
  }
  const found = yield* matching(
    all,
    query,
    ({ account, stream }) => `${account} ${accountName(engine, account)} ${stream.name}`,
  );
  const inOrder = yield* sorted(found, (a, b) => compareNames(a.stream.name, b.stream.name));
  const page = pageOf(inOrder, query);
  const rows: StreamRow[] = [];
  for (const { account, stream } of page.rows)
    rows.push({
      ...(yield* streamRow(account, stream)),
      accountName: accountName(engine, account),
    });
  return { ...page, rows, isEnabled: jetstream !== null };
}

function* streamRow(account: string, stream: StreamView): Task<Omit<StreamRow, "accountName">> {
  const consumers = yield* gather(stream.consumers(), (consumer) => {
    if (consumer.isHidden) return undefined;
    const info = consumer.info();
    return {
      name: consumer.name,
      pending: Number(info["num_pending"]),
      unacknowledged: Number(info["num_ack_pending"]),
      redelivered: Number(info["num_redelivered"]),
    };
  });
  const byLag = yield* sorted(consumers, (a, b) => b.pending - a.pending);
  return {
    account,
    name: stream.name,
    messages: stream.messages,
    bytes: stream.bytes,
    error: stream.writeError,
    consumerCount: consumers.length,
    consumers: byLag.slice(0, MAX_LISTED_CONSUMERS),
    sources: stream.sourcing().map(({ kind, origin, domain, state, lag, heardAt, lastError }) => ({
      kind,
      origin: domain === "" ? origin : `${origin} in ${domain}`,
      state,
      lag: heardAt === null ? null : lag,
      error: state === "active" ? "" : (lastError?.text ?? ""),
    })),
  };
}
