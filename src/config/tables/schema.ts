/** The table of the options at the top level of a configuration. Each block has its own table. */
import {
  dataFolder,
  duration,
  flag,
  integer,
  oneOf,
  outputPath,
  port,
  readListen,
  record,
  size,
  strictDuration,
  text,
  unlessZero,
} from "./value-readers.ts";
import { formatDuration } from "../../core/index.ts";
import { mappings } from "./accounts/mappings.ts";
import type { Options } from "../options.ts";
import { PROXIES } from "./proxies.ts";
import { type Directive, type Kind, type Row, block, defaultsOf, defineSchema } from "./rows.ts";
import { accounts } from "./accounts/accounts.ts";
import { AUTHORIZATION } from "./authorization.ts";
import { ANY_HOST, LEAFNODES, listenDirective, writeTimeout } from "./leaf/leafnodes.ts";
import { BOUNDS, LIMIT_ROWS } from "./limits.ts";
import { cluster } from "./cluster.ts";
import { keyList, operators, preload, resolver, trustedKeys } from "./resolver.ts";
import { tlsRow } from "./tls.ts";
import { gateway } from "./gateway.ts";
import { MQTT } from "./mqtt.ts";
import { jetstream, JETSTREAM_OFF } from "./jetstream.ts";
import { onlyOff } from "./unsupported.ts";
import { UI, UI_DEFAULTS } from "./ui.ts";
import { WEBSOCKET } from "./websocket.ts";
import { type ConfigNode, quote, typeName } from "../language/value.ts";
import { algorithms, connectLine } from "./algorithms.ts";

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

/** A boolean option that also sets `trace`. */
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

// A reload logs changes in row order, so these two rows go where nats-server has them.
const { write_deadline, max_producer_stall, ...SIZE_LIMITS } = LIMIT_ROWS;

export const OPTIONS = defineSchema<Options, "httpHost" | "pinsNoAccount" | "listsNoUser">({
  name: "options",
  computed: { httpHost: null },
  directives: {
    listen: listenDirective(),
    http: monitorListen("httpPort", "The address for HTTP monitoring."),
    https: monitorListen("httpsPort", "The address for HTTPS monitoring."),
  },
  rows: {
    host: row(text, ANY_HOST, "restart", "The interface that accepts client connections.", "net"),
    port: row(port, 4222, "restart", "The port for client connections. -1 picks a free port."),
    client_advertise: row(
      text,
      null,
      "hot",
      "The `host[:port]` advertised for client connections.",
    ),
    server_name: row(serverName, null, "restart", "The server's name. Defaults to its ID."),
    server_tags: row(tags, [], "hot", "The server's tags, by convention `key:value`."),
    server_metadata: row(
      record(text, unsupportedType("metadata")),
      {},
      "hot",
      "Key-value pairs that monitoring reports for this server. Keys that start with `frond.` are settings.",
    ),
    feature_flags: row(
      record(featureFlag, unsupportedType("feature flags")),
      {},
      "hot",
      "Feature flags of nats-server. After a reload they apply to new consumers, mirrors and sources.",
    ),

    debug: row(flag, false, "hot", "Log debug messages."),
    trace: row(flag, false, "hot", "Log every protocol message."),
    trace_verbose: traceSwitch(
      "Like `trace`, but also trace the server's own traffic in the system account.",
    ),
    trace_headers: traceSwitch("Like `trace`, but log only the headers of messages."),
    logtime: row(flag, true, "hot", "Prefix log lines with the date and time."),
    logtime_utc: row(flag, false, "hot", "Log times in UTC."),
    log_format: row(
      oneOf(["nats", "json"], "log_format must be 'nats' or 'json'"),
      "nats",
      "hot",
      "Frond only. With `json`, each line on stderr or in the log file is a JSON object.",
    ),
    log_file: row(outputPath, null, "hot", "Log to this file instead of stderr.", "logfile"),
    log_size_limit: row(
      size,
      0,
      "restart",
      "Rotate the log file at this size. 0 disables rotation.",
      "logfile_size_limit",
    ),
    log_max_num: row(
      integer,
      0,
      "restart",
      "Number of log files to keep. 0 keeps all.",
      "logfile_max_num",
    ),
    syslog: row(flag, false, "hot", "Log to the system log."),
    remote_syslog: row(text, null, "hot", "Log to the remote syslog server at this URL."),
    max_traced_msg_len: row(
      integer,
      0,
      "hot",
      "Truncate traced payloads to this many bytes. 0 means no limit.",
    ),
    pid_file: row(outputPath, null, "hot", "Write the process id to this file.", "pidfile"),
    ports_file_dir: row(
      outputPath,
      null,
      "hot",
      "The directory in which to write a file that lists the ports in use.",
    ),

    http_port: row(
      port,
      0,
      "restart",
      "The port for HTTP monitoring. 0 disables it.",
      "monitor_port",
    ),
    https_port: row(port, 0, "restart", "The port for HTTPS monitoring. 0 disables it."),
    http_base_path: row(text, "", "restart", "A path prefix for the monitoring endpoints."),
    ui: row(
      block(UI),
      UI_DEFAULTS,
      "hot",
      "The dashboard at `/ui` of the monitoring port. Only Frond.",
    ),

    authorization: row(
      block(AUTHORIZATION),
      null,
      "hot",
      "Users, their credentials and their permissions.",
    ),
    accounts: row(
      accounts,
      null,
      "hot",
      "Accounts, which are isolated subject namespaces with their own users.",
    ),
    mappings: row(mappings, [], "hot", "Subject mappings of the account `$G`.", "maps"),
    no_auth_user: row(
      text,
      null,
      "restart",
      "The user assumed for clients that send no credentials.",
    ),
    system_account: row(
      systemAccount,
      null,
      "restart",
      "The account for system events and requests.",
      "system",
    ),
    no_system_account: row(
      flag,
      false,
      "restart",
      "Disable the system account.",
      "no_system",
      "no_sys_acc",
    ),
    allowed_algorithms: row(
      algorithms,
      [],
      "hot",
      "The algorithms that keys and JWTs may use: `ed25519`, `ed25519-nkey`, `ML-DSA-44`, `ML-DSA-65` or `ML-DSA-87`. By default, all.",
    ),
    max_connect_line: row(
      connectLine,
      0,
      "hot",
      "Maximum length of a CONNECT line. By default `max_control_line`, or 64 KiB with an operator, an auth callout, an `authenticate` hook or ML-DSA.",
    ),
    operator: row(
      operators,
      [],
      "hot",
      "Operator JWTs, or files that contain them. Accounts and users then come from JWTs. A reload can renew an operator, but not replace it.",
      "operators",
      "roots",
      "root",
      "root_operators",
      "root_operator",
    ),
    trusted_keys: row(
      trustedKeys,
      [],
      "restart",
      "Public keys of the trusted operators.",
      "trusted",
    ),
    resolver: row(
      resolver,
      null,
      "hot",
      "The source of account JWTs. A reload rereads the JWTs and applies `limit`; other changes need a restart.",
      "account_resolver",
      "accounts_resolver",
    ),
    resolver_tls: tlsRow("TLS settings for the connection to an HTTPS resolver."),
    resolver_preload: row(preload, null, "hot", "Account JWTs to load at startup, by account key."),
    resolver_pinned_accounts: row(
      keyList("resolver_pinned_accounts"),
      [],
      "hot",
      "Only users of these accounts and of the system account may connect. An empty list in a file admits nobody.",
    ),
    default_sentinel: row(text, null, "hot", "The user JWT assumed for clients that send none."),
    proxies: row(
      block(PROXIES),
      null,
      "hot",
      "Trusted proxies, which sign the connections that they forward.",
    ),

    tls: tlsRow("TLS settings for client connections."),
    allow_non_tls: row(flag, false, "restart", "Also accept clients without TLS."),
    proxy_protocol: row(
      flag,
      false,
      "restart",
      "Accept PROXY protocol headers from a load balancer on the client port.",
    ),
    leafnodes: row(
      block(LEAFNODES),
      defaultsOf(LEAFNODES),
      "hot",
      "The listener for leaf nodes, and the remotes to which this server connects as a leaf node.",
      "leaf",
    ),
    websocket: row(
      block(WEBSOCKET),
      null,
      "restart",
      "The WebSocket listener for clients and leaf nodes.",
      "ws",
    ),
    cluster: row(cluster, null, "hot", "Routes to the other servers of a cluster."),
    gateway: row(gateway, null, "restart", "Gateways to the other clusters of a super-cluster."),
    jetstream: {
      ...row(jetstream, JETSTREAM_OFF, "hot", "Streams, consumers, key-value and object stores."),
      also(draft, { storeDir }) {
        if (storeDir !== null) draft.storeDir = storeDir;
      },
    },
    mqtt: row(block(MQTT), null, "hot", "The listener for MQTT clients."),
    ocsp: {
      ...row(onlyOff("ocsp", false), false, "restart", "Not supported yet. `false` is accepted."),
      unsupported: true,
    },
    ocsp_cache: {
      ...row(
        onlyOff("ocsp_cache", false),
        false,
        "restart",
        "Not supported yet. `false` is accepted.",
      ),
      unsupported: true,
    },
    store_dir: row(
      dataFolder,
      null,
      "restart",
      "The same as `store_dir` in `jetstream`.",
      "storedir",
    ),
    default_js_domain: row(
      record(text, (node) => `error default_js_domain config: unsupported type ${typeName(node)}`),
      {},
      "restart",
      "By account, the JetStream domain that receives its API requests.",
    ),
    prof_port: {
      ...row(onlyOff("prof_port", 0), 0, "restart", "Not supported yet. 0 is accepted."),
      unsupported: true,
    },
    prof_block_rate: {
      ...row(onlyOff("prof_block_rate", 0), 0, "restart", "Not supported yet. 0 is accepted."),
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
      "Interval between pings to idle clients.",
    ),
    ping_max: row(
      unlessZero(integer),
      2,
      "hot",
      "Unanswered pings after which a connection is closed.",
    ),
    write_deadline,
    write_timeout: row(
      writeTimeout,
      "default",
      "restart",
      "Whether to close a connection or retry when a write exceeds `write_deadline`.",
    ),
    no_fast_producer_stall: row(
      flag,
      false,
      "hot",
      "Never pause fast producers for slow subscribers.",
    ),
    max_producer_stall,
    lame_duck_duration: row(
      lameDuckDuration,
      120_000,
      "restart",
      "The time over which lame duck mode closes all clients, at least 30 s.",
    ),
    lame_duck_grace_period: row(
      unlessZero(lameDuckGrace),
      10_000,
      "restart",
      "The time that lame duck mode waits before it starts closing clients.",
    ),
    disable_sublist_cache: row(
      flag,
      false,
      "restart",
      "Has no effect. Use `max_cache_size` to limit the cache.",
      "no_sublist_cache",
    ),
    no_header_support: row(flag, false, "restart", "Disable message headers."),
    connect_error_reports: row(
      unlessZero(integer),
      3600,
      "hot",
      "Log every n-th failed attempt to make a first connection to another server.",
    ),
    reconnect_error_reports: row(
      unlessZero(integer),
      1,
      "hot",
      "Log every n-th failed attempt to reconnect to another server.",
    ),
  },
});
