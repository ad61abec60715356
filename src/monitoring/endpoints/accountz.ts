/** `/accountz` lists the accounts or describes one, and `/accstatz` reports their traffic. */
import { type Account, gather, rfc3339, type Task, utf8Text } from "../../core/index.ts";
import { JETSTREAM_API } from "../../core/subject/jetstream-subjects.ts";
import { dated } from "../formats.ts";
import { type JsonObject, omit, sortedObject } from "../json.ts";
import { MonitorError, type Query, queryBool, queryText } from "../query.ts";
import type { AccountFacts, ExportFacts, ImportFacts, MonitorState } from "../state.ts";
import { sublistStats } from "./subsz.ts";
import { accountTraffic } from "../traffic.ts";

/** The most pending responses that are listed, the same as one page of `/connz`. */
const MAX_LISTED_RESPONSES = 1024;
/** nats-server's numeric type for a service, which it uses in `responses` but not in `imports`. */
const SERVICE = 2;

export interface AccountzOptions {
  readonly account?: string;
}

export function accountzOptions(query: Query): AccountzOptions {
  return { account: queryText(query, "acc") };
}

export function* accountz(state: MonitorState, options: AccountzOptions = {}): Task<JsonObject> {
  const { engine } = state;
  const name = options.account ?? "";
  const head = {
    server_id: engine.options.serverId,
    now: dated(state, state.now),
    system_account: omit(engine.options.systemAccount),
  };
  const { accounts } = engine;
  if (name === "") {
    const known = yield* gather(accounts.keys(), (one) =>
      accounts.isKnown(one) ? one : undefined,
    );
    return { ...head, accounts: omit(known) };
  }
  const account = accounts.isKnown(name) ? accounts.get(name) : undefined;
  if (account === undefined) throw new MonitorError(400, `Account ${name} does not exist`);
  return { ...head, account_detail: yield* accountDetail(state, account) };
}

/** Describes one account, for `/accountz` and the account INFO request. */
export function* accountDetail(state: MonitorState, account: Account): Task<JsonObject> {
  const facts = state.account(account.name);
  const hasJetStream = (state.jetstream?.account(account.name) ?? null) !== null;
  const implied = hasJetStream ? jetStreamImport(state, facts) : [];
  const revoked = yield* gather(
    facts?.revokedUsers ?? [],
    ([key, at]) => [key, rfc3339(at)] as const,
  );
  return {
    account_name: account.name,
    update_time: dated(state, facts?.updateTime ?? state.configLoadTime),
    is_system: omit(account.name === state.engine.options.systemAccount),
    expired: facts?.expired ?? false,
    complete: facts?.complete ?? true,
    jetstream_enabled: hasJetStream,
    leafnode_connections: account.leaves.size,
    client_connections: account.clients.size,
    subscriptions: account.subscriptionCount,
    ...(facts === null ? {} : sharing({ ...facts, imports: [...facts.imports, ...implied] })),
    jwt: omit(facts?.jwt),
    issuer_key: omit(facts?.issuerKey),
    name_tag: facts?.nameTag || account.name,
    tags: omit(facts?.tags),
    decoded_jwt: omit(facts?.decodedJwt),
    revoked_user: omit(sortedObject(revoked)),
    sublist_stats: yield* sublistStats(state, [account]),
    responses: omit(sortedObject(pendingResponses(account))),
  };
}

/** nats-server serves the JetStream API through an import from the system account, and lists it. */
function jetStreamImport({ engine }: MonitorState, facts: AccountFacts | null): ImportFacts[] {
  if (facts?.imports.some(({ subject }) => subject === JETSTREAM_API) === true) return [];
  const subjects = { subject: JETSTREAM_API, to: JETSTREAM_API, localSubject: JETSTREAM_API };
  const account = engine.options.systemAccount;
  return [{ ...subjects, account, type: "service", share: true, invalid: false }];
}

/** The requests from other accounts that still wait for a response. */
function pendingResponses({ responses }: Account): (readonly [string, JsonObject])[] {
  const shown: (readonly [string, JsonObject])[] = [];
  for (const { subject, importer, bytes } of responses?.pending() ?? []) {
    if (shown.length === MAX_LISTED_RESPONSES) break;
    const from = utf8Text(subject);
    const to = utf8Text(bytes);
    const way = { subject: to, account: importer.name, to: from, local_subject: from };
    shown.push([from, { ...way, type: SERVICE, invalid: false }]);
  }
  return shown;
}

function sharing({ mappings, exports, imports }: AccountFacts): JsonObject {
  const table = [...mappings].map(([source, destinations]) => {
    const list = destinations.map(({ subject, weight, cluster }) => ({
      subject,
      weight,
      cluster: omit(cluster),
    }));
    return [source, list] as const;
  });
  return {
    mappings: omit(sortedObject(table)),
    exports: omit(exports.map(exported)),
    imports: omit(imports.map(imported)),
  };
}

function exported(one: ExportFacts): JsonObject {
  return {
    name: omit(one.name),
    subject: one.subject,
    type: one.type,
    token_req: omit(one.tokenRequired),
    response_type: omit(one.responseType),
    service_latency:
      one.latency === null
        ? undefined
        : { sampling: one.latency.sampling, results: one.latency.subject },
    account_token_position: omit(one.accountTokenPosition),
    approved_accounts: omit(one.approvedAccounts),
  };
}

function imported(one: ImportFacts): JsonObject {
  return {
    subject: one.subject,
    account: one.account,
    to: omit(one.to),
    local_subject: omit(one.localSubject),
    type: one.type,
    invalid: one.invalid,
    share: one.share,
    tracking: false,
  };
}

export interface AccstatzOptions {
  /** The accounts to report. Empty or absent means all. */
  readonly accounts?: readonly string[];
  /** Also report accounts without connections. */
  readonly includeUnused?: boolean;
}

export function accstatzOptions(query: Query): AccstatzOptions {
  return { includeUnused: queryBool(query, "unused") };
}

export function* accstatz(state: MonitorState, options: AccstatzOptions = {}): Task<JsonObject> {
  const { accounts = [], includeUnused = false } = options;
  const wanted = new Set(accounts);
  const shown = yield* gather(state.engine.accounts.values(), (account) =>
    (wanted.size === 0 || wanted.has(account.name)) &&
    state.engine.accounts.isKnown(account.name) &&
    (includeUnused || account.clients.size + account.leaves.size > 0)
      ? account
      : undefined,
  );
  const stats: JsonObject[] = [];
  for (const account of shown) {
    stats.push(yield* accountStat(state, account));
    yield;
  }
  return {
    server_id: state.engine.options.serverId,
    now: dated(state, state.now),
    account_statz: stats,
  };
}

/** One account's statistics, for `/accstatz` and the account connection advisories. */
export function* accountStat(state: MonitorState, account: Account): Task<JsonObject> {
  const { all, leafs } = yield* accountTraffic(state, account);
  const conns = account.clients.size;
  const leafnodes = account.leaves.size;
  return {
    acc: account.name,
    name: account.nameTag,
    conns,
    leafnodes,
    total_conns: conns + leafnodes,
    num_subscriptions: account.subscriptionCount,
    sent: {
      msgs: all.outMsgs,
      bytes: all.outBytes,
      ...byKind({ msgs: leafs.outMsgs, bytes: leafs.outBytes }),
    },
    received: {
      msgs: all.inMsgs,
      bytes: all.inBytes,
      ...byKind({ msgs: leafs.inMsgs, bytes: leafs.inBytes }),
    },
    slow_consumers: state.closed.totals.account(account.name).slowConsumers,
  };
}

function byKind(leafs: { msgs: number; bytes: number }): JsonObject {
  return { gateways: { msgs: 0, bytes: 0 }, routes: { msgs: 0, bytes: 0 }, leafs };
}
