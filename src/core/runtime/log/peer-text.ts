/**
 * Formats a peer's CONNECT, INFO and errors for the log. Only fields known to be harmless are
 * shown. Like every log line, the result also passes through `loggable`.
 */
import { goQuote, latin1, type Latin1, utf8Text } from "../../bytes/ascii.ts";
import { loggable, redactedUrl, SECRET_MEMBERS } from "../../bytes/redaction.ts";
import type { Link } from "../../model/link/link.ts";
import type { Fields } from "../../protocol/connect.ts";
import type { OutputHost } from "../host.ts";
import { traceOperation } from "./protocol-trace.ts";

/** The fields that the protocol trace shows unchanged. */
const OF_CONNECT = namesIn(
  "verbose pedantic tls_required echo headers no_responders user nkey name lang version protocol",
  "server_id domain cluster gateway is_hub isolate jetstream compress_mode deny_pub",
  "account new_account remote_account cluster_dynamic lnoc lnocu ln",
);
const OF_INFO = namesIn(
  "server_id server_name version go proto host port headers auth_required tls_required max_payload",
  "client_id cluster cluster_dynamic domain jetstream gateway compression connect_info remote_account acc_is_sys",
  "info_on_connect lnoc lnocu ln route_pool_size route_pool_idx route_account route_acc_add_reqid gossip_mode ldm",
  "gateway_cmd gateway_cmd_payload gateway_nrp gateway_iom gateway_urls",
  "import export ip gateway_url connect_urls ws_connect_urls leafnode_urls",
);
const SECRET: ReadonlySet<string> = new Set(SECRET_MEMBERS);
const URLS = namesIn("ip gateway_url gateway_urls connect_urls ws_connect_urls leafnode_urls");

function namesIn(...lines: readonly string[]): ReadonlySet<string> {
  return new Set(lines.flatMap((line) => line.split(" ")));
}

export function describeConnect(fields: Fields | string): string {
  const isToken =
    typeof fields !== "string" && fields.string("user") === fields.string("auth_token");
  return describe(
    "CONNECT",
    fields,
    (name) => OF_CONNECT.has(name) && !(isToken && name === "user"),
  );
}

export function describeInfo(fields: Fields | string): string {
  return describe("INFO", fields, (name) => OF_INFO.has(name));
}

function describe(
  verb: string,
  fields: Fields | string,
  isShown: (name: string) => boolean,
): string {
  if (typeof fields === "string") return `${verb} [not readable]`;
  const members = Object.entries(fields.values).flatMap(([name, value]): [string, unknown][] => {
    if (isShown(name)) return [[name, shown(name, value)]];
    // Show that a secret was present, which helps to diagnose a refused login.
    return SECRET.has(name) || name === "user" ? [[name, "[REDACTED]"]] : [];
  });
  return `${verb} ${JSON.stringify(Object.fromEntries(members))}`;
}

function shown(name: string, value: unknown): unknown {
  if (Array.isArray(value)) return value.map((one: unknown) => shown(name, one));
  return typeof value === "string" && URLS.has(name) ? redactedUrl(value) : value;
}

/** What may be a verb of another protocol, or a mistyped one of ours. */
const VERB = /^[A-Z]{2,8}(?=[ \t\r\n]|$)/;

/**
 * Describes an unknown operation by its verb, or by its first byte if that is binary, as in TLS.
 * The rest is hidden, because it may be another protocol's login or an overlong payload.
 */
export function describeUnknown(bytes: Uint8Array, at: number, end: number): string {
  const [verb] = VERB.exec(latin1(bytes, at, Math.min(at + 9, end))) ?? [];
  if (verb !== undefined) return goQuote(verb as Latin1);
  const first = bytes[at] ?? 0;
  return first < 32 || first > 126 ? goQuote(latin1(bytes, at, at + 1)) : '""';
}

/** Logs a peer's `-ERR` with `what` as a prefix. Returns the logged text. */
export function logPeerError(
  engine: OutputHost,
  link: Link,
  what: "Client" | "Leafnode" | "Route" | "Gateway",
  bytes: Uint8Array,
  start: number,
  end: number,
): string {
  const text = loggable(utf8Text(bytes, start, end));
  if (engine.options.trace) traceOperation(engine, link, "<<-", `-ERR ${text}`);
  engine.log("error", link, `${what} Error ${text}`);
  return text;
}
