/**
 * The option table of `leafnodes.remotes`, the servers to which this one connects as a leaf node.
 */
import { redactedUrl, type Millis } from "../../../core/index.ts";
import { compression } from "../compression.ts";
import { duration, flag, oneOf, text } from "../value-readers.ts";
import type { LinkFilter } from "../../link-filter.ts";
import { isUserSeed } from "../../checks/nkey-format.ts";
import type {
  HttpProxyOptions,
  LeafRemoteOptions,
  PendingPolicy,
  ServerUrl,
} from "../../options.ts";
import { hasConfigKeys } from "../../fleet-options.ts";
import { subjectList } from "../permissions.ts";
import { loginFault, type RemoteLogin, secretFunctions, withLogin } from "../../remote-login.ts";
import {
  type Directive,
  type Draft,
  type Kind,
  type Reading,
  block,
  defineSchema,
  readBlock,
  snakeCase,
  withDefaults,
} from "../rows.ts";
import { TLS, tlsBlock, tlsRow } from "../tls.ts";
import { parseServerUrl } from "../server-url.ts";
import { FIRST_INFO_TIMEOUT, REMOTE_DEFAULTS } from "../../remote-defaults.ts";
import { remoteIdentity, remoteName, spoolExportFault } from "../../remote-options.ts";
import { spool } from "../spool.ts";
import { serverUrls } from "../url-list.ts";
import { type ConfigNode, display, quote, typeName } from "../../language/value.ts";
import { ownDuration, ownSize } from "../quantities.ts";
import { fleet } from "./fleet.ts";
import { withManagedFiles } from "./managed-files.ts";
import { shapingRows } from "./shaping.ts";

const DEFAULT_LEAF_PORT = 7422;

const PROXY_TLS_OPTIONS = new Set([
  "cert_file",
  "key_file",
  "ca_file",
  "insecure",
  "cipher_suites",
  "allow_insecure_cipher_suites",
  "curve_preferences",
  "min_version",
  "timeout",
  "certs",
  "certificates",
]);

const credentials: Kind<string> = {
  label: "file or function",
  paths: "input",
  read(node, reading, key) {
    // `readLogin` takes a function.
    if (node.value.kind === "foreign") return undefined;
    const path = text.read(node, reading, key);
    if (path === undefined) return undefined;
    const home = reading.host?.env("HOME");
    const expanded = path.startsWith("~") && home !== undefined ? home + path.slice(1) : path;
    return expanded.replace(
      /\$(?:\{([^}]*)\}|([A-Za-z0-9_]+))/g,
      (_, braced?: string, bare?: string) => reading.host?.env(braced ?? bare ?? "") ?? "",
    );
  },
};

const seed: Kind<string> = {
  label: "nkey seed",
  read(node, reading, key) {
    const value = text.read(node, reading, key);
    if (value === undefined || isUserSeed(value)) return value;
    return reading.error(node, `Remote leafnode nkey is not a valid seed: ${quote(value)}`);
  },
};

const clusterMigrate: Kind<{ readonly leaderMigrateDelay: Millis } | null> = {
  label: "boolean or `{leader_migrate_delay}`",
  read(node, reading) {
    const { value } = node;
    if (value.kind === "boolean") return value.value ? { leaderMigrateDelay: 0 } : null;
    if (value.kind !== "map") {
      const expected = "Expected boolean or map for jetstream_cluster_migrate";
      // nats-server reports this error without a position.
      const place = node.path === null ? null : node;
      return reading.error(place, `${expected}, got ${typeName(node)}`);
    }
    const name = "leader_migrate_delay";
    const given = value.entries.get(name) ?? value.entries.get("leaderMigrateDelay");
    const leaderMigrateDelay = given && duration(name).read(given, reading, name);
    return { leaderMigrateDelay: leaderMigrateDelay ?? 0 };
  },
};

const proxyTls: Kind<HttpProxyOptions["tls"]> = {
  label: "block",
  schema: TLS,
  read(node, reading, key) {
    const entries = node.value.kind === "map" ? node.value.entries : new Map();
    let known = true;
    for (const [option, child] of entries) {
      if (PROXY_TLS_OPTIONS.has(child.path === null ? option.toLowerCase() : snakeCase(option))) {
        continue;
      }
      known = false;
      reading.error(child, `${quote(option)} is not supported for proxy TLS`);
    }
    return known ? tlsBlock.read(node, reading, key) : undefined;
  },
};

const linkFilter: Kind<LinkFilter> = {
  label: "function of a program",
  read: (node, reading) =>
    node.value.kind === "foreign" && typeof node.value.value === "function"
      ? (node.value.value as LinkFilter)
      : reading.error(
          node,
          "filter must be a function, so it cannot be set in a configuration file",
        ),
};

const PROXY = defineSchema<HttpProxyOptions>({
  name: "proxy",
  computed: {},
  notMap: (node) => `Expected proxy to be a map, got ${typeName(node)}`,
  rows: {
    url: {
      aliases: [],
      kind: text,
      fallback: "",
      reload: "restart",
      doc: "The proxy's `http://` or `https://` URL.",
    },
    username: {
      aliases: [],
      kind: text,
      fallback: "",
      reload: "restart",
      doc: "The user name for the proxy. Requires `password`.",
    },
    password: {
      aliases: [],
      kind: text,
      fallback: "",
      reload: "restart",
      doc: "The password for the proxy. Requires `username`.",
    },
    timeout: {
      aliases: [],
      kind: duration("proxy timeout"),
      fallback: 0,
      reload: "restart",
      doc: "Timeout for connecting through the proxy.",
    },
    tls: {
      aliases: [],
      kind: proxyTls,
      fallback: null,
      reload: "restart",
      doc: "TLS settings for the connection to an `https` proxy.",
    },
  },
  finish(draft, node, reading) {
    const fault = proxyFault(draft);
    if (fault !== null) reading.error(node, fault);
  },
});

function proxyFault(proxy: HttpProxyOptions): string | null {
  if (proxy.url === "") {
    const other = proxy.username || proxy.password || proxy.timeout !== 0 || proxy.tls !== null;
    return other ? "proxy URL must be specified when other proxy options are set" : null;
  }
  const url = parseServerUrl(proxy.url, 0);
  const scheme = /^([a-z][a-z0-9+.-]*):/i.exec(proxy.url)?.[1]?.toLowerCase() ?? "";
  if (scheme !== "http" && scheme !== "https") {
    return `proxy URL scheme must be http or https, got: ${scheme}`;
  }
  if (url === null) return `invalid proxy URL: ${redactedUrl(proxy.url)}`;
  if (url.host === "") return "proxy URL must specify a host";
  if (proxy.timeout < 0) return "proxy timeout must be >= 0";
  if ((proxy.username === "") !== (proxy.password === "")) {
    return "proxy username and password must both be specified or both be empty";
  }
  if (proxy.tls !== null && scheme !== "https") {
    return `proxy TLS configuration requires an https proxy URL, got: ${scheme}`;
  }
  return proxy.tls !== null && (proxy.tls.timeout ?? 0) < 0
    ? "proxy TLS timeout must be >= 0"
    : null;
}

export const pendingPolicy: Kind<PendingPolicy> = oneOf(
  ["drop", "pause", "close"],
  "pending_policy must be 'drop', 'pause' or 'close'",
);

/** An option for `readLogin`. A file has the login in the URL, as nats-server requires. */
const loginOption = (label: string, doc: string): Directive<LeafRemoteOptions> => ({
  aliases: [],
  label,
  reload: "hot",
  doc: `${doc} Not available in configuration files.`,
  apply(_draft, node, reading, key) {
    if (node.path === null) reading.unknown(node, key, []);
  },
});

function readLogin(draft: Draft<LeafRemoteOptions>, node: ConfigNode, reading: Reading): void {
  const valueOf = (...names: string[]): unknown => {
    const { value } = lastNamed(node, names);
    return value.kind === "string" ? value.text : value.kind === "foreign" ? value.value : null;
  };
  const login = {
    token: valueOf("token"),
    user: valueOf("user"),
    password: valueOf("password"),
    credentials: valueOf("credentials", "creds"),
  } as Required<RemoteLogin>;
  const fault = loginFault(login);
  if (fault !== null) return reading.error(lastNamed(node, [fault[0]]), fault[1]);
  const secrets = secretFunctions(login);
  if (Object.keys(secrets).length > 0) draft.secrets = secrets;
  if ((login.token ?? login.user) !== null)
    draft.urls = draft.urls.map((url) => withLogin(url, login));
}

export const REMOTE = defineSchema<LeafRemoteOptions, "secrets">({
  name: "leafnodes.remotes",
  computed: {},
  directives: {
    token: loginOption(
      "text or function",
      "The token, or a function that returns it before each connection attempt.",
    ),
    user: loginOption("text", "The user name. Requires `password`."),
    password: loginOption(
      "text or function",
      "The password, or a function that returns it before each connection attempt.",
    ),
  },
  rows: withDefaults<LeafRemoteOptions, "secrets">(REMOTE_DEFAULTS, {
    urls: {
      aliases: ["url"],
      kind: serverUrls(
        "leafnode",
        DEFAULT_LEAF_PORT,
        "Expected remote leafnode url to be an array or string",
      ),
      reload: "hot",
      doc: "The remote's `nats-leaf`, `tls`, `ws` or `wss` URLs, which are tried in random order.",
    },
    account: {
      aliases: ["local"],
      kind: text,
      reload: "hot",
      doc: "The local account that the link binds to.",
    },
    credentials: {
      aliases: ["creds"],
      kind: credentials,
      reload: "hot",
      doc: "The path of a `.creds` file. `~` and `$NAME` are expanded. A program may give a function that returns the file's text or path.",
    },
    nkey: {
      aliases: ["seed"],
      kind: seed,
      reload: "hot",
      doc: "The seed of a user nkey. Excludes `credentials`.",
    },
    tls: tlsRow("TLS settings for the connection to the remote."),
    hub: {
      aliases: [],
      kind: flag,
      reload: "hot",
      doc: "Act as the hub of this link, although this server opens the connection.",
    },
    deny_imports: {
      aliases: ["deny_import"],
      kind: subjectList,
      reload: "hot",
      doc: "Subjects that this server does not receive over the link.",
    },
    deny_exports: {
      aliases: ["deny_export"],
      kind: subjectList,
      reload: "hot",
      doc: "Subjects that this server does not send over the link.",
    },
    allow_imports: {
      aliases: ["allow_import"],
      kind: subjectList,
      reload: "hot",
      doc: "If set, this server receives only these subjects over the link. Only Frond.",
    },
    allow_exports: {
      aliases: ["allow_export"],
      kind: subjectList,
      reload: "hot",
      doc: "If set, this server sends only these subjects over the link. Only Frond.",
    },
    no_randomize: {
      aliases: ["dont_randomize"],
      kind: flag,
      reload: "hot",
      doc: "Try the URLs in the order listed.",
    },
    ws_compression: {
      aliases: ["ws_compress", "websocket_compress", "websocket_compression"],
      kind: flag,
      reload: "hot",
      doc: "Offer per-message compression on WebSocket links.",
    },
    ws_no_masking: {
      aliases: ["websocket_no_masking"],
      kind: flag,
      reload: "hot",
      doc: "Ask the remote to accept unmasked WebSocket frames.",
    },
    jetstream_cluster_migrate: {
      aliases: ["js_cluster_migrate"],
      kind: clusterMigrate,
      reload: "hot",
      doc: "Has no effect: only JetStream clusters use it.",
    },
    isolate_leafnode_interest: {
      aliases: ["isolate"],
      kind: flag,
      reload: "hot",
      doc: "Do not forward other leaf nodes' subscriptions and messages to this remote.",
    },
    request_isolation: {
      aliases: [],
      kind: flag,
      reload: "hot",
      doc: "Ask the remote not to forward other leaf nodes' subscriptions and messages to this server.",
    },
    compression: {
      aliases: [],
      kind: compression,
      reload: "hot",
      doc: "Compression of this link. A reload that changes it reconnects the link.",
    },
    first_info_timeout: {
      aliases: [],
      kind: duration("first_info_timeout"),
      reload: "hot",
      doc: `Timeout for the remote's first INFO. If it is not set, the timeout is ${FIRST_INFO_TIMEOUT / 1000} s, and a slow line gets more time.`,
    },
    dial_timeout: {
      aliases: [],
      kind: duration("dial_timeout"),
      reload: "hot",
      doc: "Timeout for connecting. Defaults to the value in `leafnodes`.",
    },
    disabled: {
      aliases: [],
      kind: flag,
      reload: "hot",
      doc: "Do not connect to this remote.",
    },
    proxy: {
      aliases: [],
      kind: block(PROXY),
      reload: "hot",
      doc: "An HTTP proxy for this remote, with any kind of URL.",
    },
    token_as_user: {
      aliases: [],
      kind: flag,
      reload: "hot",
      doc: "`true` also sends a token as the user name, which a `nats-server` hub logs if it refuses the login. `false` never does. If it is not set, only a Frond hub gets both. Only Frond.",
    },
    ignore_discovered_servers: {
      aliases: [],
      kind: flag,
      reload: "hot",
      doc: "Use only the configured URLs, and ignore those that the remote advertises.",
    },
    required: {
      aliases: [],
      kind: flag,
      reload: "hot",
      doc: "`/healthz?links=1` fails while this link is down. Only Frond.",
    },
    reconnect_max: {
      aliases: [],
      kind: { ...ownDuration("reconnect_max"), keepsZero: true },
      reload: "hot",
      doc: "The maximum delay between connection attempts. The delay doubles up to this value. If it is not set, the cause of the failure decides: at most 12 s, unless the hub keeps refusing the login. Only Frond.",
    },
    ...shapingRows("the remote"),
    max_pending: {
      aliases: [],
      kind: ownSize,
      reload: "hot",
      doc: "Maximum output buffered for this link. Defaults to the value in `leafnodes`. Only Frond.",
    },
    pending_policy: {
      aliases: [],
      kind: pendingPolicy,
      reload: "hot",
      doc: "What to do when this link's buffer is full. Defaults to the value in `leafnodes`. Only Frond.",
    },
    max_lag: {
      aliases: [],
      kind: ownDuration("max_lag"),
      reload: "hot",
      doc: "The backlog time above which this link counts as slow. Defaults to the value in `leafnodes`. Only Frond.",
    },
    spool: {
      aliases: [],
      kind: spool,
      reload: "hot",
      doc: "Stores messages on some subjects until the remote has them, also while the link is down. Only Frond.",
    },
    fleet: {
      aliases: [],
      kind: fleet,
      reload: "hot",
      doc: "Makes this server a device of a fleet: it takes its commands from the hub's JetStream, and reports its status there. Only Frond.",
    },
    filter: {
      aliases: [],
      kind: linkFilter,
      reload: "hot",
      doc: "A function that keeps, drops or changes each message on the link. Not available in configuration files.",
    },
  }),
  finish(draft, node, reading) {
    const urls = lastNamed(node, ["url", "urls"]);
    if (node.path !== null && urls === node) reading.error(node, "a remote needs a URL");
    const urlFault = node.path === null ? null : programUrlFault(draft.urls);
    if (urlFault !== null) reading.error(urls, urlFault);
    if (node.path !== null && reading.errors.length === 0) readLogin(draft, node, reading);
    if ((draft.secrets?.credentials ?? draft.credentials) !== null && draft.nkey !== null) {
      const place = lastNamed(node, ["nkey", "seed", "creds", "credentials"]);
      reading.error(place, "Remote leafnode can not have both creds and nkey defined");
    }
    const spoolFault = spoolExportFault(draft);
    if (spoolFault !== null) reading.error(lastNamed(node, ["spool"]), spoolFault);
    const secured = draft.urls.find((url) => url.scheme === "wss");
    if (draft.proxy?.url && secured !== undefined && draft.tls === null) {
      reading.error(
        lastNamed(node, ["proxy"]),
        `proxy is configured but remote URL ${redactedUrl(secured.text)} requires TLS and no TLS configuration ` +
          `is provided. When using proxy with TLS endpoints, ensure TLS is properly configured for the ` +
          `leafnode remote`,
      );
    }
  },
});

const SCHEMES = ["nats", "nats-leaf", "leafnode", "tls", "ws", "wss"];

/** Rejects unusable URLs in a program's options. Files accept them, as in nats-server. */
function programUrlFault(urls: readonly ServerUrl[]): string | null {
  for (const url of urls) {
    const fault = !SCHEMES.includes(url.scheme)
      ? `expected a URL that begins with nats-leaf://, nats://, tls://, ws:// or wss://`
      : url.host === ""
        ? "expected a URL with a host"
        : url.port > 65_535 || url.port === 0
          ? "expected a port from 1 to 65535"
          : null;
    if (fault !== null) return `${fault}, got ${redactedUrl(url.text)}`;
  }
  return null;
}

function lastNamed(node: ConfigNode, names: readonly string[]): ConfigNode {
  if (node.value.kind !== "map") return node;
  const found = [...node.value.entries].findLast(([key]) => names.includes(key.toLowerCase()));
  return found?.[1] ?? node;
}

export const remotes: Kind<readonly LeafRemoteOptions[]> = {
  label: "list of remotes",
  schema: REMOTE,
  read(node, reading) {
    if (node.value.kind !== "array") {
      const got = typeName(node);
      return reading.error(node, `Expected remotes field to be an array, got ${got}`);
    }
    const identities = new Set<string>();
    const result: LeafRemoteOptions[] = [];
    for (const item of node.value.items) {
      if (item.value.kind !== "map") {
        const got = display(item);
        reading.error(item, `Expected remote leafnode entry to be a map/struct, got ${got}`);
        continue;
      }
      const remote = readBlock(REMOTE, withManagedFiles(REMOTE, item, reading.host), reading);
      if (remote === undefined) continue;
      const identity = remoteIdentity(remote);
      if (identities.has(identity)) {
        const place = [...item.value.entries.values()].at(-1) ?? item;
        reading.error(place, `duplicate remote ${remoteName(remote, writtenUrls(item))}`);
        continue;
      }
      if (hasConfigKeys(remote.fleet) && result.some((other) => hasConfigKeys(other.fleet)))
        reading.error(item, "only one remote may have config_keys");
      identities.add(identity);
      result.push(remote);
    }
    return result;
  },
};

/** The URLs of a remote as written, without default ports added. */
function writtenUrls(node: ConfigNode): readonly string[] {
  const { value } = lastNamed(node, ["url", "urls"]);
  const items = value.kind === "array" ? value.items.map((item) => item.value) : [value];
  return items.flatMap((item) => (item.kind === "string" ? [item.text.trim()] : []));
}
