/** The `bounds` block, which only Frond has. A bound that guards the stack or a table of the runtime can only be lowered. */
import { FINE_BOUNDS, type FineBounds } from "../../core/contract/limits.ts";
import { formatDuration } from "../../core/index.ts";
import { duration, integer, size, unlessZero } from "./kinds.ts";
import { defineSchema, type Kind, type Row, snakeCase } from "./rows.ts";

const [MIB, GIB] = [2 ** 20, 2 ** 30];
/** Node ends an HTTP request after so long, whatever is set here. */
const MAX_TIME = 300_000;

const upTo = (kind: Kind<number>, most: number, shown = String(most)): Kind<number> => ({
  ...kind,
  read(node, reading, key) {
    const value = unlessZero(kind).read(node, reading, key);
    if (value === undefined || (value >= 1 && value <= most)) return value;
    return reading.error(node, `${key} must be above 0, and ${shown} at most`);
  },
});

export const timeKind = (name: string): Kind<number> =>
  upTo(duration(name), MAX_TIME, formatDuration(MAX_TIME));

const bound = (
  name: keyof FineBounds,
  kind: Kind<number>,
  doc: string,
): Row<number, FineBounds> => ({
  aliases: [],
  kind,
  fallback: FINE_BOUNDS[name],
  reload: "hot",
  doc,
});

const time = (name: keyof FineBounds, doc: string): Row<number, FineBounds> =>
  bound(name, timeKind(snakeCase(name)), doc);

const lowerOnly = (name: keyof FineBounds, doc: string): Row<number, FineBounds> =>
  bound(name, upTo(integer, FINE_BOUNDS[name]), `${doc} It can only be lowered.`);

export const BOUNDS = defineSchema<FineBounds>({
  name: "bounds",
  computed: {},
  rows: {
    http_headers: bound(
      "httpHeaders",
      upTo(size, MIB),
      "The headers of a monitoring request or a WebSocket upgrade.",
    ),
    http_open_requests: bound(
      "httpOpenRequests",
      upTo(size, GIB),
      "Large HTTP requests that are open, of all connections to one port.",
    ),
    http_requests_ahead: bound(
      "httpRequestsAhead",
      upTo(integer, 4096),
      "Requests that one connection may send to the monitor ahead of their answers.",
    ),
    http_header_timeout: time(
      "httpHeaderTimeout",
      "Time for a TLS handshake at the monitor, and for the headers of each request.",
    ),
    http_idle_timeout: time(
      "httpIdleTimeout",
      "How long a connection to the monitor may bring no whole headers, from its start or its last answer.",
    ),
    monitor_write_deadline: time(
      "monitorWriteDeadline",
      "How long a connection may take nothing of the monitor's answer.",
    ),
    proxy_header_timeout: time(
      "proxyHeaderTimeout",
      "Time for a PROXY header. The time to authenticate runs meanwhile.",
    ),
    tls_records: bound(
      "tlsRecords",
      upTo(integer, 4096),
      "New keys and session tickets that a TLS peer may send in a second.",
    ),
    import_depth: bound(
      "importDepth",
      upTo(integer, 128),
      "Imports and mappings that a message may pass in a row.",
    ),
    renamed_subject: bound(
      "renamedSubject",
      upTo(size, MIB),
      "The longest subject that a mapping or import makes; a longer one may gain a quarter of this. Names that are cached stay.",
    ),
    ended_requests: bound(
      "endedRequests",
      upTo(integer, 65_536),
      "Requests through service imports that are remembered when they are over, of all accounts.",
    ),
    late_answers: bound(
      "lateAnswers",
      upTo(integer, 255),
      "Answers to such a request that subscribers in the exporter's account still get.",
    ),
    logged_refusals: bound(
      "loggedRefusals",
      upTo(integer, 256),
      "Subjects that the rules of one leaf link stop, and that are logged in an hour; one more says that others follow.",
    ),
    json_levels: lowerOnly(
      "jsonLevels",
      "Levels of JSON in CONNECT, INFO and requests to the server itself.",
    ),
    queue_name_length: lowerOnly("queueNameLength", "Bytes in the name of a queue group."),
    traced_headers: bound(
      "tracedHeaders",
      upTo(integer, 16_384),
      "Headers of a message that is to be traced.",
    ),
    ending_subscriptions: bound(
      "endingSubscriptions",
      upTo(size, GIB),
      "Subscriptions that monitoring remembers of connections that are still ending.",
    ),
  },
});
