/** The table of the options at the top level of a configuration. Each block has its own table. */
import {
  duration,
  flag,
  integer,
  port,
  readListen,
  record,
  size,
  strictDuration,
  text,
  unlessZero,
} from "./kinds.ts";
import { formatDuration } from "../../core/index.ts";
import { mappings } from "./mappings.ts";
import type { Options } from "../options.ts";
import { PROXIES } from "./proxies.ts";
import { type Directive, type Kind, type Row, block, defaultsOf, defineSchema } from "./rows.ts";
import { accounts } from "./accounts.ts";
import { AUTHORIZATION } from "./authorization.ts";
import { ANY_HOST, LEAFNODES, listenDirective, writeTimeout } from "./leafnodes.ts";
import { BOUNDS, LIMIT_ROWS } from "./limits.ts";
import { cluster } from "./cluster.ts";
import { keyList, operators, preload, resolver, trustedKeys } from "./resolver.ts";
import { tlsRow } from "./tls.ts";
import { gateway, mqtt } from "./unsupported-listeners.ts";
import { jetstream, JETSTREAM_OFF } from "./jetstream.ts";
import { onlyOff } from "./unsupported.ts";
import { WEBSOCKET } from "./websocket.ts";
import { type ConfigNode, quote, typeName } from "../language/value.ts";

const serverName: Kind<string> = {
  label: "text",
  read(node, reading, key) {
    const name = text.read(node, reading, key);
    if (!name?.includes(" ")) return name;
    return reading.error(node, "server name cannot contain spaces");
  },
};

const lameDuckDuration: Kind<number> = {
  label: "duration",
  read(node, reading, key) {
    const kind = strictDuration((fault) => `error parsing lame_duck_duration: ${fault}`);
    const millis = kind.read(node, reading, key);
    if (millis === undefined || millis >= 30_000) return millis;
    const given = formatDuration(millis);
    return reading.error(node, `invalid lame_duck_duration of ${given}, minimum is 30 seconds`);
  },
};

const lameDuckGrace: Kind<number> = {
  label: "duration",
  read(node, reading, key) {
    const kind = strictDuration((fault) => `error parsing lame_duck_grace_period: ${fault}`);
    const millis = kind.read(node, reading, key);
    if (millis === undefined || millis >= 0) return millis;
    return reading.error(node, "invalid lame_duck_grace_period, needs to be positive");
  },
};

const systemAccount: Kind<string> = {
  label: "text",
  read: (node, reading) =>
    node.value.kind === "string"
      ? node.value.text
      : reading.error(node, "system account name must be a string"),
};

const tags: Kind<readonly string[]> = {
  label: "list of text",
  read(node, reading) {
    const { value } = node;
    // Tags are lower case and trimmed, each once.
    const clean = (given: readonly string[]): readonly string[] => [
      ...new Set(given.map((tag) => tag.trim().toLowerCase()).filter((tag) => tag !== "")),
    ];
    if (value.kind === "string") return clean([value.text]);
    if (value.kind !== "array") {
      return reading.error(node, `error parsing tags: unsupported type ${typeName(node)}`);
    }
    const words: string[] = [];
    for (const item of value.items) {
      if (item.value.kind !== "string") {
        const problem = "unsupported type *conf.token where string is expected";
        return reading.error(node, `error parsing tags: ${problem}`);
      }
      words.push(item.value.text);
    }
    return clean(words);
  },
};

const featureFlag: Kind<boolean> = {
  label: "boolean",
  read: (node, reading, key) =>
    node.value.kind === "boolean"
      ? node.value.value
      : reading.error(
          node,
          `error parsing feature flag ${quote(key)}: expected bool, got ${typeName(node)}`,
        ),
};

const unsupportedType = (what: string) => (node: ConfigNode) =>
  `error parsing ${what}: unsupported type ${typeName(node)}`;

function row<T>(
  kind: Kind<T>,
  fallback: T,
  reload: "hot" | "restart",
  doc: string,
  ...aliases: readonly string[]
): Row<T, Options> {
  return { aliases, kind, fallback, reload, doc };
}

/** A switch that also switches tracing. */
const traceSwitch = (doc: string): Row<boolean, Options> => ({
  ...row(flag, false, "hot", doc),
  also(draft, value) {
    draft.trace = value;
  },
});

const monitorListen = (port: "httpPort" | "httpsPort", doc: string): Directive<Options> => ({
  aliases: [],
  label: "`host:port` or port",
  reload: "restart",
  doc,
  apply(draft, node, reading) {
    const address = readListen(node, reading);
    if (address === undefined) return;
    draft.httpHost = address.host || null;
    draft[port] = address.port;
    reading.given("httpHost");
    reading.given(port);
  },
});

// A reload logs its changes in the order of the rows, so these two stand where nats-server has them.
const { write_deadline, max_producer_stall, ...SIZE_LIMITS } = LIMIT_ROWS;

export const OPTIONS = defineSchema<Options, "httpHost">({
  name: "options",
  computed: { httpHost: null },
  directives: {
    listen: listenDirective(),
    http: monitorListen("httpPort", "Host and port of the monitoring server."),
    https: monitorListen("httpsPort", "Host and port of the monitoring server with TLS."),
  },
  rows: {
    host: row(text, ANY_HOST, "restart", "The interface to accept clients on.", "net"),
    port: row(port, 4222, "restart", "The port to accept clients on; -1 any free one."),
    client_advertise: row(text, null, "hot", "The `host[:port]` clients and servers are told."),
    server_name: row(serverName, null, "restart", "The server's name; its id when absent."),
    server_tags: row(tags, [], "hot", "Tags of the server; `key:value` by convention."),
    server_metadata: row(
      record(text, unsupportedType("metadata")),
      {},
      "hot",
      "Names and values shown by monitoring.",
    ),
    feature_flags: row(
      record(featureFlag, unsupportedType("feature flags")),
      {},
      "restart",
      "Switches of nats-server features; shown at start.",
    ),

    debug: row(flag, false, "hot", "Log debug messages."),
    trace: row(flag, false, "hot", "Log every protocol message."),
    trace_verbose: traceSwitch(
      "Trace too what the server itself does on the system account; also sets `trace`.",
    ),
    trace_headers: traceSwitch("Trace only the headers of messages; also sets `trace`."),
    logtime: row(flag, true, "hot", "Begin log lines with date and time."),
    logtime_utc: row(flag, false, "hot", "Log times in UTC."),
    log_file: row(text, null, "hot", "Log to this file instead of stderr.", "logfile"),
    log_size_limit: row(
      size,
      0,
      "restart",
      "Start a new log file above this size; 0 never.",
      "logfile_size_limit",
    ),
    log_max_num: row(
      integer,
      0,
      "restart",
      "How many log files to keep; 0 all.",
      "logfile_max_num",
    ),
    syslog: row(flag, false, "hot", "Log to the system log."),
    remote_syslog: row(text, null, "hot", "Log to the system log at this URL."),
    max_traced_msg_len: row(
      integer,
      0,
      "hot",
      "Cut traced payloads after this many bytes; 0 never.",
    ),
    pid_file: row(text, null, "hot", "Write the process id to this file.", "pidfile"),
    ports_file_dir: row(text, null, "hot", "Write a file with the ports in use to this directory."),

    http_port: row(
      port,
      0,
      "restart",
      "The port of the monitoring server; 0 none.",
      "monitor_port",
    ),
    https_port: row(port, 0, "restart", "The port of the monitoring server with TLS; 0 none."),
    http_base_path: row(text, "", "restart", "What the paths of the monitoring server begin with."),

    authorization: row(block(AUTHORIZATION), null, "hot", "Who may connect, and what they may do."),
    accounts: row(accounts, null, "hot", "Separate subject spaces, with their users."),
    mappings: row(mappings, [], "hot", "Subject mappings of the account `$G`.", "maps"),
    no_auth_user: row(text, null, "restart", "The user of clients that name none."),
    system_account: row(
      systemAccount,
      null,
      "restart",
      "The account of system messages.",
      "system",
    ),
    no_system_account: row(
      flag,
      false,
      "restart",
      "Have no system account.",
      "no_system",
      "no_sys_acc",
    ),
    operator: row(
      operators,
      [],
      "restart",
      "Operator JWTs, or files that hold them: accounts and users come from JWTs.",
      "operators",
      "roots",
      "root",
      "root_operators",
      "root_operator",
    ),
    trusted_keys: row(trustedKeys, [], "restart", "Public keys of operators.", "trusted"),
    resolver: row(
      resolver,
      null,
      "hot",
      "Where account JWTs come from. A reload reads them anew and changes `limit`; other changes need a restart.",
      "account_resolver",
      "accounts_resolver",
    ),
    resolver_tls: tlsRow("TLS towards an HTTPS resolver."),
    resolver_preload: row(preload, null, "hot", "Account JWTs known from the start."),
    resolver_pinned_accounts: row(
      keyList("resolver_pinned_accounts"),
      [],
      "hot",
      "Only users of these accounts may connect.",
    ),
    default_sentinel: row(text, null, "hot", "The user JWT of clients that send none."),
    proxies: row(block(PROXIES), null, "hot", "Proxies that vouch for their clients."),

    tls: tlsRow("TLS for clients."),
    allow_non_tls: row(flag, false, "restart", "Also accept clients without TLS."),
    proxy_protocol: row(flag, false, "restart", "Clients come through a PROXY protocol balancer."),
    leafnodes: row(
      block(LEAFNODES),
      defaultsOf(LEAFNODES),
      "hot",
      "Leaves that connect here, and servers to join as a leaf.",
      "leaf",
    ),
    websocket: row(block(WEBSOCKET), null, "restart", "Clients and leaves over WebSocket.", "ws"),
    cluster: row(cluster, null, "hot", "The cluster of servers that this one belongs to."),
    gateway: {
      ...row(gateway, null, "restart", "Not supported yet; may be empty."),
      unsupported: true,
    },
    jetstream: {
      ...row(jetstream, JETSTREAM_OFF, "hot", "Streams, consumers, key-value and object stores."),
      also(draft, { storeDir }) {
        if (storeDir !== null) draft.storeDir = storeDir;
      },
    },
    mqtt: {
      ...row(mqtt, null, "restart", "Not supported yet; may have no port."),
      unsupported: true,
    },
    ocsp: {
      ...row(onlyOff("ocsp", false), false, "restart", "Not supported yet; may be `false`."),
      unsupported: true,
    },
    ocsp_cache: {
      ...row(onlyOff("ocsp_cache", false), false, "restart", "Not supported yet; may be `false`."),
      unsupported: true,
    },
    store_dir: row(text, null, "restart", "The same as `store_dir` in `jetstream`.", "storedir"),
    default_js_domain: row(
      record(text, (node) => `error default_js_domain config: unsupported type ${typeName(node)}`),
      {},
      "restart",
      "JetStream domains by account: where requests to the JetStream API go.",
    ),
    prof_port: {
      ...row(onlyOff("prof_port", 0), 0, "restart", "Not supported yet; may be 0."),
      unsupported: true,
    },
    prof_block_rate: {
      ...row(onlyOff("prof_block_rate", 0), 0, "restart", "Not supported yet; may be 0."),
      unsupported: true,
    },

    ...SIZE_LIMITS,
    bounds: row(
      block(BOUNDS),
      defaultsOf(BOUNDS),
      "hot",
      "Advanced limits that rarely need changing. Only Frond.",
    ),
    reload_bounds: row(
      flag,
      false,
      "hot",
      "Let a reload change the limits that nats-server reads only at startup, such as `max_pending`. Only Frond.",
    ),
    ping_interval: row(
      unlessZero(duration("ping_interval")),
      120_000,
      "hot",
      "How often idle clients are pinged.",
    ),
    ping_max: row(
      unlessZero(integer),
      2,
      "hot",
      "Unanswered pings after which a connection is stale.",
    ),
    write_deadline,
    write_timeout: row(
      writeTimeout,
      "default",
      "restart",
      "What a write that takes too long does.",
    ),
    no_fast_producer_stall: row(flag, false, "hot", "Never slow fast producers down."),
    max_producer_stall,
    lame_duck_duration: row(
      lameDuckDuration,
      120_000,
      "restart",
      "How long closing clients takes before a planned exit; at least 30 s.",
    ),
    lame_duck_grace_period: row(
      unlessZero(lameDuckGrace),
      10_000,
      "restart",
      "How long clients have to leave by themselves before.",
    ),
    disable_sublist_cache: row(
      flag,
      false,
      "restart",
      "No effect: the cache changes no answer, and `max_cache_size` bounds it.",
      "no_sublist_cache",
    ),
    no_header_support: row(flag, false, "restart", "Refuse messages with headers."),
    connect_error_reports: row(
      unlessZero(integer),
      3600,
      "hot",
      "Log each n-th failed attempt at a first connection.",
    ),
    reconnect_error_reports: row(
      unlessZero(integer),
      1,
      "hot",
      "Log each n-th failed attempt to reconnect.",
    ),
  },
});
