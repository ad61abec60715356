/**
 * Parses the JSON body of a system service request: its options, and filters that select servers.
 */
import type { EngineOptions } from "../../core/contract/options.ts";
import { INVALID_JSON } from "../../core/bytes/json.ts";
import { TOO_DEEP } from "../../core/bytes/json-cursor.ts";
import {
  any,
  bool,
  int,
  listOf,
  readStruct,
  string,
  struct,
  uint64,
  type ValueOf,
} from "../../core/bytes/json-struct.ts";
import { type InternalMessage, utf8Text } from "../../core/index.ts";
import type { MonitorState } from "../../monitoring/index.ts";

/**
 * The options of all services and the server filters. Fields whose type varies by service are
 * `any`.
 */
export const REQUEST = struct("server.EventFilterOptions", {
  server_name: string,
  host: string,
  cluster: string,
  domain: string,
  exact_match: bool,
  tags: listOf(string),
  sort: string,
  auth: bool,
  subscriptions: bool,
  subscriptions_detail: bool,
  offset: int,
  limit: int,
  cid: uint64,
  mqtt_client: string,
  state: int,
  user: string,
  acc: string,
  account: string,
  accounts: any,
  filter_subject: string,
  test: string,
  include_unused: bool,
  subject: string,
  queue: string,
  name: string,
  duration: int,
  all: bool,
  filter: string,
  leader_only: bool,
  streams: bool,
  direct_consumer: bool,
  config: bool,
  raft: bool,
  "js-enabled": bool,
  "js-enabled-only": bool,
  "js-server-only": bool,
  stream: any,
  consumer: any,
  details: bool,
  "leaf-remotes-connected": bool,
  "operators-valid": bool,
  links: bool,
  members: int,
  brief: bool,
  check: string,
});

export type Members = ValueOf<typeof REQUEST>;

export interface BadBody {
  readonly fault: string;
  /** The limit that the body exceeded, if any. */
  readonly limit: "json_levels" | "max_request_options" | null;
}

/**
 * Requests from the system account may be this many times larger, since they can list many
 * accounts.
 */
const SYSTEM_ACCOUNT_FACTOR = 8;

/**
 * Parses the body; an empty body gives no fields. Its size is limited because parsing is not
 * sliced.
 */
export function readBody(
  request: InternalMessage,
  { maxRequestOptions: bytes, bounds }: EngineOptions,
): Members | BadBody {
  const { payload, source, account } = request;
  const isOperator = source === null || source.account === account;
  const maxBytes = isOperator ? SYSTEM_ACCOUNT_FACTOR * bytes : bytes;
  if (payload.length > maxBytes)
    return { fault: `more than ${maxBytes} bytes`, limit: "max_request_options" };
  const text = utf8Text(payload);
  if (text.trim() === "") return {};
  const read = readStruct(text, REQUEST, bounds.jsonLevels);
  if (read.ok) return read.value;
  const fault = read.error === INVALID_JSON ? jsonFault(text) : read.error;
  return { fault, limit: read.error === TOO_DEEP ? "json_levels" : null };
}

export function isBad(body: Members | BadBody): body is BadBody {
  return "fault" in body;
}

/** Describes the first syntax error, in the words of Go's decoder for the simple cases. */
function jsonFault(text: string): string {
  const open = /^\s*\{\s*([^"}\s])/.exec(text);
  if (open !== null) {
    return `invalid character '${open[1] ?? ""}' looking for beginning of object key string`;
  }
  const start = /^\s*([^{["\d\s-])/.exec(text);
  if (start !== null) return `invalid character '${start[1] ?? ""}' looking for beginning of value`;
  return "unexpected end of JSON input";
}

/** Whether the request is for this server. */
export function isForThisServer(state: MonitorState, members: Members): boolean {
  const { options } = state.engine;
  const { domain = "", tags = [], exact_match: exact = false } = members;
  const matches = (name: "server_name" | "host" | "cluster", own: string): boolean => {
    const wanted = members[name] ?? "";
    return exact && wanted !== "" ? own === wanted : own.includes(wanted);
  };
  const own = state.config.tags.map((tag) => tag.toLowerCase());
  return (
    matches("server_name", options.serverName) &&
    matches("host", options.host) &&
    matches("cluster", options.clusterName) &&
    (domain === "" || domain === options.domain) &&
    tags.every((tag) => own.includes(tag.toLowerCase()))
  );
}
