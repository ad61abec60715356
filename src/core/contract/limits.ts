/** Bounds on what peers use up: the numbers of the finer ones, and what operators hear of all. */
import type { Millis } from "./contract.ts";

/** The `bounds` block: what few operators need to change. Sizes are bytes. Its table says what each means. */
export interface FineBounds {
  readonly httpHeaders: number;
  readonly httpOpenRequests: number;
  readonly httpRequestsAhead: number;
  readonly httpHeaderTimeout: Millis;
  readonly httpIdleTimeout: Millis;
  readonly monitorWriteDeadline: Millis;
  readonly proxyHeaderTimeout: Millis;
  readonly tlsRecords: number;
  readonly importDepth: number;
  readonly renamedSubject: number;
  readonly endedRequests: number;
  readonly lateAnswers: number;
  readonly loggedRefusals: number;
  readonly jsonLevels: number;
  readonly queueNameLength: number;
  readonly tracedHeaders: number;
  readonly endingSubscriptions: number;
}

export const FINE_BOUNDS: FineBounds = {
  httpHeaders: 65_536,
  httpOpenRequests: 33_554_432,
  httpRequestsAhead: 64,
  httpHeaderTimeout: 5000,
  httpIdleTimeout: 20_000,
  monitorWriteDeadline: 10_000,
  proxyHeaderTimeout: 5000,
  tlsRecords: 64,
  importDepth: 32,
  renamedSubject: 16_384,
  endedRequests: 16_384,
  lateAnswers: 16,
  loggedRefusals: 64,
  jsonLevels: 1000,
  queueNameLength: 16_383,
  tracedHeaders: 1024,
  endingSubscriptions: 8_388_608,
};

/** The bounds that operators hear of, by their option, and what happens when one is reached. */
export const CONSEQUENCES = {
  "authorization.timeout": "connections that have not said who they are by then are closed",
  "connections of the account": "further ones are refused",
  connection_rate_limit: "further TLS handshakes of that second are refused",
  ended_requests: "answers to unknown requests are dropped, which may be older ones or forged",
  ending_subscriptions: "further closed connections are remembered without their subscriptions",
  handshake_timeout:
    "connections that have not finished a TLS or WebSocket handshake by then are closed",
  http_header_timeout:
    "connections to the monitor that have not finished TLS or their headers by then are closed",
  http_headers: "HTTP requests with longer ones are refused",
  http_idle_timeout: "connections that send for so long, but no request, are closed",
  http_open_requests: "the oldest connections with long unfinished HTTP requests are closed",
  http_requests_ahead: "connections that send more ahead to the monitor are closed",
  import_depth: "a message goes through no more imports and mappings in a row",
  json_levels: "what is nested more deeply is refused",
  late_answers: "further answers to a request that is over are dropped",
  "limit of the resolver": "a cache drops its oldest token, and a full resolver refuses new ones",
  logged_refusals: "further refusals by a leaf link's rules are counted, not logged",
  renamed_subject:
    "messages and interest that a mapping or import would give a longer subject are dropped",
  "max_pending of a leaf link": "messages that its line is too slow for are dropped",
  max_answer: "an error is sent in place of a larger answer or trace",
  max_cache_size: "what was not asked for lately is forgotten",
  max_closing_pending: "what waited of connections that were reset is dropped",
  max_connection_memory: "accounts that hold much get no more connections",
  max_connections: "further ones are refused",
  max_control_line: "connections that send a longer line are closed",
  max_import_crossings:
    "a request that service imports have multiplied goes through no more of them",
  max_log_lines: "what a connection repeats is counted, not logged",
  max_payload: "connections that send a larger message are closed",
  max_pending: "connections for which more waits are closed",
  max_request_options: "requests to this server with more of them are refused",
  max_sub_tokens: "subscriptions with more tokens are refused",
  max_subscription_memory: "those who hold much get no more subscriptions",
  max_subscriptions: "further ones are refused",
  max_template_size: "users for whom a scoped signing key makes more rules are refused",
  max_unauthenticated: "the oldest connections that have not logged in are closed",
  max_unauthenticated_pending:
    "clients that sent too much before they knew whether they may are closed",
  max_waiting_logins: "logins with a password are refused",
  max_waiting_messages: "messages to thousands of receivers are delivered at once, and others wait",
  max_waiting_requests: "requests to this server are refused",
  monitor_write_deadline: "connections that take nothing of an answer for so long are closed",
  proxy_header_timeout: "connections that have not finished a PROXY header by then are closed",
  queue_name_length: "subscriptions with a longer one, or such a sid, are refused",
  server_line:
    "messages, interest and queue groups whose names do not fit into one line do not go to other servers",
  tls_records:
    "connections that ask for a second TLS handshake, or flood with keys or tickets, are closed",
  traced_headers: "messages with more headers are not traced",
  write_deadline: "connections that take nothing for so long are closed",
} as const;

export type LimitName = keyof typeof CONSEQUENCES;
