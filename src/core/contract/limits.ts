/**
 * The one table of resource limits. Configuration rows, option types, engine options, defaults for
 * tests and the table in docs/reference/limits.md all derive from it.
 *
 * To add a limit, add a row, read it from `engine.options` in camelCase, and run `npm run docs`.
 */

/** One configurable limit. Sizes are bytes and durations are milliseconds. */
export interface LimitRow {
  readonly unit: "count" | "size" | "duration";
  readonly default: number;
  /** The accepted range. nats-server checks no minimum for most of its own limits. */
  readonly min?: number;
  readonly max?: number;
  /** What 0 means. Without this, 0 in a configuration file selects the default. */
  readonly zero?: string;
  /** Other names that configuration files may use. */
  readonly aliases?: readonly string[];
  /** nats-server has this option too. */
  readonly standard?: true;
  /** A reload changes this limit only with `reload_bounds`. */
  readonly needsRestart?: true;
  /** What is limited. */
  readonly description: string;
  /** What happens when the limit is reached. */
  readonly effect: string;
  /** The end of the log line "Account ... reached <name>: ...". Absent if no line is logged. */
  readonly notice?: string;
}

const KIB = 2 ** 10;
const MIB = 2 ** 20;
const GIB = 2 ** 30;
const MAX_INT32 = 2 ** 31 - 1;
/** Node ends an HTTP request after five minutes, whatever is configured. */
export const MAX_HTTP_TIMEOUT = 300_000;

/** Limits that are options at the top level of a configuration. */
export const LIMITS = {
  max_connections: {
    unit: "count",
    default: 65_536,
    zero: "refuses all clients",
    aliases: ["max_conn"],
    standard: true,
    description: "Maximum number of client connections.",
    effect: "New connections are refused.",
    notice: "further ones are refused",
  },
  max_subscriptions: {
    unit: "count",
    default: 0,
    zero: "means no limit",
    aliases: ["max_subs"],
    standard: true,
    needsRestart: true,
    description: "Maximum number of subscriptions of one client.",
    effect: "New subscriptions are refused.",
    notice: "further ones are refused",
  },
  max_sub_tokens: {
    unit: "count",
    default: 0,
    min: 1,
    max: 255,
    aliases: ["max_subscription_tokens"],
    standard: true,
    needsRestart: true,
    description: "Maximum number of tokens in a subscription's subject; not checked by default.",
    effect: "The subscription is refused.",
    notice: "subscriptions with more tokens are refused",
  },
  max_control_line: {
    unit: "size",
    default: 4 * KIB,
    max: MAX_INT32,
    standard: true,
    description: "Maximum length of a protocol line.",
    effect: "The connection is closed.",
    notice: "connections that send a longer line are closed",
  },
  max_payload: {
    unit: "size",
    default: MIB,
    max: MAX_INT32,
    standard: true,
    description: "Maximum size of a message, including its headers.",
    effect: "The connection is closed.",
    notice: "connections that send a larger message are closed",
  },
  max_pending: {
    unit: "size",
    default: 64 * MIB,
    standard: true,
    needsRestart: true,
    description: "Maximum output buffered for one client.",
    effect: "The client is closed as a slow consumer.",
    notice: "connections for which more waits are closed",
  },
  max_cache_size: {
    unit: "size",
    default: 64 * MIB,
    min: 0,
    zero: "leaves no room for caches",
    description:
      "Memory for all caches, such as subject matches and closed connections. One account may use half.",
    effect: "Entries that were not used recently are evicted.",
    notice: "what was not asked for lately is forgotten",
  },
  max_connection_memory: {
    unit: "size",
    default: 0,
    min: 0,
    zero: "means a third of the JavaScript heap",
    description:
      "Memory for all authenticated clients and leaf nodes. One account may use eight ninths.",
    effect: "The accounts that use the most get no new connections.",
    notice: "accounts that hold much get no more connections",
  },
  max_subscription_memory: {
    unit: "size",
    default: 0,
    min: 0,
    zero: "means a third of the JavaScript heap",
    description: "Memory for all subscriptions.",
    effect: "The largest users get no new subscriptions.",
    notice: "those who hold much get no more subscriptions",
  },
  max_feature_memory: {
    unit: "size",
    default: 0,
    min: 0,
    zero: "means a third of the JavaScript heap",
    description:
      "Memory that JetStream and MQTT keep besides stored messages. One account may use eight ninths.",
    effect:
      "The accounts that use the most can add no state, and their oldest message ids are evicted.",
    notice: "JetStream and MQTT refuse what needs more memory, and evict the oldest message ids",
  },
  max_closed_clients: {
    unit: "count",
    default: 10_000,
    standard: true,
    description: "Number of closed connections that monitoring keeps.",
    effect: "The oldest entry is evicted.",
  },
  max_unauthenticated: {
    unit: "count",
    default: 8192,
    min: 0,
    zero: "means no limit",
    description: "Maximum number of connections that have not authenticated yet.",
    effect: "The oldest such connection is closed.",
    notice: "the oldest connections that have not logged in are closed",
  },
  max_unauthenticated_pending: {
    unit: "size",
    default: 64 * MIB,
    min: 0,
    zero: "allows no buffering",
    description:
      "Input buffered for all clients while authentication is pending. One client may use 1/64.",
    effect: "The connection is closed.",
    notice: "clients that sent too much before they knew whether they may are closed",
  },
  max_waiting_logins: {
    unit: "count",
    default: 4096,
    min: 0,
    zero: "allows no queue",
    description: "Logins queued for a bcrypt check. One address may use a quarter.",
    effect: "A login from the longest queue is refused.",
    notice: "logins with a password are refused",
  },
  max_waiting_requests: {
    unit: "size",
    default: MIB,
    min: 0,
    description:
      "Memory for one account's queued monitoring and system requests. Each counts 1 KiB extra.",
    effect: "The request is refused.",
    notice: "requests to this server are refused",
  },
  max_request_options: {
    unit: "size",
    default: 8 * KIB,
    min: 0,
    description:
      "Maximum body size of a system request. The system account may send eight times as much.",
    effect: "The request is refused.",
    notice: "requests to this server with more of them are refused",
  },
  max_closing_pending: {
    unit: "size",
    default: 64 * MIB,
    min: 0,
    description: "Unprocessed input kept for all connections that were reset.",
    effect: "The input of further reset connections is dropped.",
    notice: "what waited of connections that were reset is dropped",
  },
  max_waiting_messages: {
    unit: "size",
    default: 0,
    min: 0,
    zero: "means a quarter of `max_subscription_memory`",
    description:
      "Memory for messages queued for thousands of receivers. Their receiver lists may use as much again.",
    effect: "Further messages are delivered in one step, which delays other clients.",
    notice: "messages to thousands of receivers are delivered at once, and others wait",
  },
  max_template_size: {
    unit: "size",
    default: 4 * MIB,
    min: 0,
    description: "Size of the permissions that a scoped signing key's template gives one user.",
    effect: "The user is refused.",
    notice: "users for whom a scoped signing key makes more rules are refused",
  },
  max_import_crossings: {
    unit: "count",
    default: 1024,
    min: 0,
    description: "Service imports that one message may pass, summed over all its paths.",
    effect: "The message passes no further imports.",
    notice: "a request that service imports have multiplied goes through no more of them",
  },
  max_log_lines: {
    unit: "count",
    default: 128,
    min: 0,
    description: "Log lines per minute about one connection.",
    effect: "Further lines are counted, and the count is logged.",
    notice: "what a connection repeats is counted, not logged",
  },
  max_answer: {
    unit: "size",
    default: 64 * MIB,
    min: 0,
    description: "Maximum size of a message trace or a system response, before compression.",
    effect: "An error is sent instead.",
    notice: "an error is sent in place of a larger answer or trace",
  },
  write_deadline: {
    unit: "duration",
    default: 10_000,
    standard: true,
    description: "How long a write to a connection may take.",
    effect: "`write_timeout` decides; by default a client is closed as a slow consumer.",
    notice: "connections that take nothing for so long are closed",
  },
  max_producer_stall: {
    unit: "duration",
    default: 30_000,
    zero: "allows no such stall",
    description:
      "Total time for which one slow subscriber may pause producers that have other subscribers.",
    effect: "Those producers no longer wait for that subscriber.",
  },
} as const satisfies Record<string, LimitRow>;

/** Limits that few operators change: the options of the `bounds` block. Each is at least 1. */
export const ADVANCED_LIMITS = {
  http_headers: {
    unit: "size",
    default: 64 * KIB,
    max: MIB,
    description: "Maximum header size of a monitoring request or a WebSocket upgrade.",
    effect: "The request is refused.",
    notice: "HTTP requests with longer ones are refused",
  },
  http_open_requests: {
    unit: "size",
    default: 32 * MIB,
    max: GIB,
    description: "Memory for large unfinished HTTP requests on one port.",
    effect: "The oldest such connection is closed.",
    notice: "the oldest connections with long unfinished HTTP requests are closed",
  },
  http_requests_ahead: {
    unit: "count",
    default: 64,
    max: 4096,
    description: "Pipelined requests on one monitoring connection.",
    effect: "The connection is closed.",
    notice: "connections that send more ahead to the monitor are closed",
  },
  http_header_timeout: {
    unit: "duration",
    default: 5000,
    max: MAX_HTTP_TIMEOUT,
    description:
      "Time for the TLS handshake, and for each request's headers, on the monitoring port.",
    effect: "The connection is closed.",
    notice:
      "connections to the monitor that have not finished TLS or their headers by then are closed",
  },
  http_idle_timeout: {
    unit: "duration",
    default: 20_000,
    max: MAX_HTTP_TIMEOUT,
    description: "How long a monitoring connection may stay open without a request.",
    effect: "The connection is closed.",
    notice: "connections that send for so long, but no request, are closed",
  },
  monitor_write_deadline: {
    unit: "duration",
    default: 10_000,
    max: MAX_HTTP_TIMEOUT,
    description: "How long a monitoring client may read nothing of a response.",
    effect: "The connection is closed.",
    notice: "connections that take nothing of an answer for so long are closed",
  },
  proxy_header_timeout: {
    unit: "duration",
    default: 5000,
    max: MAX_HTTP_TIMEOUT,
    description: "Time for a PROXY protocol header. The authentication timeout runs meanwhile.",
    effect: "The connection is closed.",
    notice: "connections that have not finished a PROXY header by then are closed",
  },
  tls_records: {
    unit: "count",
    default: 64,
    max: 4096,
    description: "Key updates and session tickets that a TLS peer may send per second.",
    effect: "The connection is closed.",
    notice:
      "connections that ask for a second TLS handshake, or flood with keys or tickets, are closed",
  },
  import_depth: {
    unit: "count",
    default: 32,
    max: 128,
    description: "Imports and mappings that a message may pass in a row.",
    effect: "The message goes no further.",
    notice: "a message goes through no more imports and mappings in a row",
  },
  renamed_subject: {
    unit: "size",
    default: 16 * KIB,
    max: MIB,
    description:
      "Maximum subject length after a mapping or import. A longer subject may still grow by a quarter of this. A reload does not affect cached results.",
    effect: "The message or the subscription interest is dropped.",
    notice:
      "messages and interest that a mapping or import would give a longer subject are dropped",
  },
  ended_requests: {
    unit: "count",
    default: 16_384,
    max: 65_536,
    description: "Finished requests through service imports that are remembered, in all accounts.",
    effect: "Late responses to older requests are dropped.",
    notice: "answers to unknown requests are dropped, which may be older ones or forged",
  },
  late_answers: {
    unit: "count",
    default: 16,
    max: 255,
    description: "Responses to a finished request that still reach the exporting account.",
    effect: "Further responses are dropped.",
    notice: "further answers to a request that is over are dropped",
  },
  logged_refusals: {
    unit: "count",
    default: 64,
    max: 256,
    description: "Subjects logged per hour as blocked by the rules of one leaf link.",
    effect: "One more line says that others follow; they are only counted.",
    notice: "further refusals by a leaf link's rules are counted, not logged",
  },
  json_levels: {
    unit: "count",
    default: 1000,
    // Deeper nesting could overflow the stack.
    max: 1000,
    description: "Maximum JSON nesting in CONNECT, INFO and system requests.",
    effect: "The JSON is refused.",
    notice: "what is nested more deeply is refused",
  },
  queue_name_length: {
    unit: "count",
    default: 16_383,
    // V8 hashes longer strings by their length alone, so they would collide in a Map.
    max: 16_383,
    description: "Maximum length of a queue group name or a subscription id, in bytes.",
    effect: "The subscription is refused.",
    notice: "subscriptions with a longer one, or such a sid, are refused",
  },
  traced_headers: {
    unit: "count",
    default: 1024,
    max: 16_384,
    description: "Maximum number of headers in a traced message.",
    effect: "The message is not traced.",
    notice: "messages with more headers are not traced",
  },
  request_values: {
    unit: "count",
    default: 350_000,
    max: MIB,
    description:
      "JSON values in one JetStream request, such as filters. An object counts as three more.",
    effect: "The request is refused.",
    notice: "JetStream requests with more values are refused",
  },
  stream_inputs: {
    unit: "count",
    default: MIB,
    max: MIB,
    description: "Subjects, sources and source transforms of one stream together.",
    effect: "A configuration that adds more is refused.",
    notice: "streams with more subjects, sources and transforms are refused",
  },
  waiting_pulls: {
    unit: "count",
    default: MIB,
    max: MIB,
    description: "Waiting pull requests of one consumer, even if its `max_waiting` is higher.",
    effect: "The request is refused.",
    notice: "further pull requests of that consumer are refused",
  },
  schedule_pattern: {
    unit: "size",
    default: 64 * KIB,
    max: 64 * KIB,
    description: "Maximum length of a `Nats-Schedule` header.",
    effect: "The message is refused.",
    notice: "messages with a longer schedule are refused",
  },
  backup_entry: {
    unit: "size",
    default: 8 * MIB,
    max: 256 * MIB,
    description:
      "Size of the stream's state or of one consumer in a backup, without the lists of deleted and unacknowledged messages.",
    effect: "The restore fails.",
    notice: "backups with a larger state or consumer are refused",
  },
  ending_subscriptions: {
    unit: "size",
    default: 8 * MIB,
    max: GIB,
    description: "Memory for the subscriptions that monitoring keeps of closing connections.",
    effect: "Further closed connections are listed without their subscriptions.",
    notice: "further closed connections are remembered without their subscriptions",
  },
} as const satisfies Record<string, LimitRow>;

/** Log notices of limits that are configured elsewhere (TLS, accounts, leaf links) or derived. */
const OTHER_NOTICES = {
  "authorization.timeout": "connections that have not said who they are by then are closed",
  "connections of the account": "further ones are refused",
  connection_rate_limit: "further TLS handshakes of that second are refused",
  handshake_timeout:
    "connections that have not finished a TLS or WebSocket handshake by then are closed",
  "limit of the resolver": "a cache drops its oldest token, and a full resolver refuses new ones",
  "max_pending of a leaf link": "messages that its line is too slow for are dropped",
  max_roster_size: "the roster evicts offline devices of the login that has the most",
  "frond.confine": "reply subjects that their login may not subscribe to are removed",
  api_reply: "reply subjects that would call an API that their leaf link may not call are removed",
  foreign_reply:
    "no stream stores this server's answer on a reply subject that the requester may not publish to",
  server_line:
    "messages, interest and queue groups whose names do not fit into one line do not go to other servers",
  server_message: "larger replies of this server do not cross a route or gateway",
} as const;

type CamelCase<Name> = Name extends `${infer Head}_${infer Tail}`
  ? `${Head}${Capitalize<CamelCase<Tail>>}`
  : Name;

/** A number for each row of a table, under the row's name in camelCase. */
type ValuesOf<Table> = { -readonly [Name in keyof Table as CamelCase<Name>]: number };

/** The values of the `bounds` block. */
export type AdvancedLimits = Readonly<ValuesOf<typeof ADVANCED_LIMITS>>;

/** The values of all limits. */
export interface Limits extends ValuesOf<typeof LIMITS> {
  bounds: AdvancedLimits;
}

type Rows = typeof LIMITS & typeof ADVANCED_LIMITS;

/** A limit that the log and monitoring can report as reached. */
export type LimitName =
  | { [Name in keyof Rows]: Rows[Name] extends { notice: string } ? Name : never }[keyof Rows]
  | keyof typeof OTHER_NOTICES;

/** `max_payload` -> `maxPayload`. */
export const camelCase = (name: string): string =>
  name.replace(/_([a-z0-9])/g, (_, letter: string) => letter.toUpperCase());

function defaultsOf<Table extends Record<string, LimitRow>>(table: Table): ValuesOf<Table> {
  const entries = Object.entries(table).map(([name, row]) => [camelCase(name), row.default]);
  return Object.fromEntries(entries) as ValuesOf<Table>;
}

export const DEFAULT_ADVANCED_LIMITS: AdvancedLimits = defaultsOf(ADVANCED_LIMITS);

export const DEFAULT_LIMITS: Readonly<Limits> = {
  ...defaultsOf(LIMITS),
  bounds: DEFAULT_ADVANCED_LIMITS,
};

/** Copies the limits out of a larger set of options. */
export function limitsOf(options: Readonly<Limits>): Limits {
  const names = Object.keys(DEFAULT_LIMITS) as (keyof Limits)[];
  return names.reduce((limits, name) => ({ ...limits, [name]: options[name] }), DEFAULT_LIMITS);
}

/** What the log says when a limit is reached, by the limit's name. */
export const LIMIT_NOTICES = Object.fromEntries([
  ...Object.entries<LimitRow>({ ...LIMITS, ...ADVANCED_LIMITS }).flatMap(([name, { notice }]) =>
    notice === undefined ? [] : [[name, notice]],
  ),
  ...Object.entries(OTHER_NOTICES),
]) as Readonly<Record<LimitName, string>>;
