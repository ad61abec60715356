/** The table of the `cluster` block. */
import type { Millis, Permissions } from "../../core/index.ts";
import { compressionOr } from "./compression.ts";
import { duration, flag, integer, port, text, textList } from "./value-readers.ts";
import type { AuthorizationOptions, ClusterOptions } from "../options.ts";
import { permissions } from "./permissions.ts";
import { type Kind, type Row, block, defineSchema, readBlock } from "./rows.ts";
import { AUTHORIZATION } from "./authorization.ts";
import { ANY_HOST, listenDirective, writeTimeout } from "./leaf/leafnodes.ts";
import { TLS_BETWEEN_SERVERS, tlsBlockOf } from "./tls.ts";
import { serverUrls } from "./url-list.ts";
import { type ConfigNode, typeName } from "../language/value.ts";

const MAX_PING_INTERVAL_MILLIS = 30_000;

const clusterName: Kind<string> = {
  label: "text",
  read(node, reading, key) {
    const name = text.read(node, reading, key);
    if (name === "_") return reading.error(node, "cluster name is reserved");
    if (!name?.includes(" ")) return name;
    return reading.error(node, "cluster name cannot contain spaces");
  },
};

/** The single user of routes or gateways. `what` names the block in errors. */
export const serverAuthorization = (what: "Cluster" | "Gateway"): Kind<AuthorizationOptions> => ({
  ...block(AUTHORIZATION),
  read(node, reading) {
    const auth = readBlock(AUTHORIZATION, node, reading);
    if (auth === undefined) return undefined;
    const refuse = (text: string): undefined =>
      reading.error(node, `${what} authorization does not ${text}`);
    if (hasKey(node, "users")) return refuse("allow multiple users");
    if (auth.token !== "") return refuse("support tokens");
    if (auth.authCallout !== null) return refuse("support callouts");
    if (what === "Cluster" && auth.defaultPermissions !== null) {
      const deprecated = `setting "permissions" within cluster authorization block is deprecated`;
      reading.warn(node, "authorization", deprecated);
    }
    return auth;
  },
});

function hasKey(node: ConfigNode, name: string): boolean {
  if (node.value.kind !== "map") return false;
  return [...node.value.entries.keys()].some((key) => key.toLowerCase() === name);
}

const clusterPermissions: Kind<Permissions> = {
  ...permissions,
  label: "permissions of routes",
  read(node, reading, key) {
    const value = permissions.read(node, reading, key);
    if (value?.responses == null) return value;
    return reading.error(node, "Cluster permissions do not support dynamic responses");
  },
};

const pingInterval: Kind<Millis> = {
  ...duration("ping_interval"),
  read(node, reading, key) {
    const millis = duration("ping_interval").read(node, reading, key);
    if (millis !== undefined && millis > MAX_PING_INTERVAL_MILLIS) {
      const max = "30s which is the max for routes";
      reading.plainWarning(node, `Cluster 'ping_interval' will reset to ${max}`);
    }
    return millis;
  },
};

const row = <T>(
  kind: Kind<T>,
  fallback: T,
  doc: string,
  ...aliases: readonly string[]
): Row<T, ClusterOptions> => ({ aliases, kind, fallback, reload: "hot", doc });

/** The default pool size, which `pool_size: 0` also selects. */
const POOL_SIZE = 3;

export const CLUSTER = defineSchema<ClusterOptions>({
  name: "cluster",
  computed: {},
  directives: { listen: listenDirective() },
  notMap: (node) => `Expected map to define cluster, got ${typeName(node)}`,
  finish(draft) {
    if (draft.poolSize === 0) draft.poolSize = POOL_SIZE;
    draft.permissions ??= draft.authorization?.defaultPermissions ?? null;
  },
  rows: {
    name: row(clusterName, null, "The name of the cluster."),
    host: {
      ...row(text, ANY_HOST, "The interface that accepts routes.", "net"),
      reload: "restart",
    },
    port: {
      ...row(
        port,
        0,
        "The port for routes, usually 6222. -1 picks a free port, and 0 disables clustering.",
      ),
      reload: "restart",
    },
    authorization: row(
      serverAuthorization("Cluster"),
      null,
      "The user name and password that routes authenticate with.",
    ),
    previous_password: row(
      text,
      "",
      "The old route password, which stays valid while the members switch to a new one. Only Frond.",
    ),
    permissions: row(
      clusterPermissions,
      null,
      "Subjects allowed on routes: `import` limits what this server receives, and `export` what it sends.",
    ),
    tls: row(
      tlsBlockOf(TLS_BETWEEN_SERVERS),
      null,
      "TLS settings for routes. Both sides verify the other's certificate.",
    ),
    routes: row(
      serverUrls("route", 0, "Expected routes to be an array or string"),
      [],
      "URLs of cluster members to connect to. One is enough, as the others are discovered.",
    ),
    advertise: row(
      text,
      null,
      "The `host[:port]` advertised to other cluster members.",
      "cluster_advertise",
    ),
    no_advertise: row(flag, false, "Do not advertise the cluster's client URLs to clients."),
    connect_retries: row(integer, 0, "Number of retries when connecting to a discovered server."),
    connect_backoff: row(
      flag,
      false,
      "Double the delay after each failed connection attempt, up to 30 s.",
    ),
    pool_size: row(
      integer,
      POOL_SIZE,
      "Number of route connections between two servers, over which accounts are spread. -1 disables pooling.",
    ),
    accounts: row(textList("accounts"), [], "Accounts that get a dedicated route connection."),
    compression: row(
      compressionOr("s2_fast"),
      { mode: "accept", rttThresholds: [] },
      "Compression of routes. `accept` uses the mode that the other server asks for.",
    ),
    ping_interval: row(pingInterval, null, "Interval between pings on routes, at most 30 s."),
    ping_max: row(integer, null, "Unanswered pings after which a route is closed."),
    write_deadline: row(duration("write_deadline"), null, "Timeout for a write to a route."),
    write_timeout: row(
      writeTimeout,
      "default",
      "Whether to close a route or retry when a write exceeds `write_deadline`.",
    ),
  },
});

export const cluster: Kind<ClusterOptions> = block(CLUSTER);
