/** The option tables of `leafnodes` and its `authorization`. `remotes.ts` has the remotes. */
import { atLeast } from "../../../core/index.ts";
import { compression } from "../compression.ts";
import {
  duration,
  flag,
  integer,
  oneOf,
  port,
  readListen,
  text,
  timeout,
  unlessZero,
} from "../value-readers.ts";
import { isPublicNkey } from "../../checks/nkey-format.ts";
import type {
  LeafAuthorizationOptions,
  LeafNodesOptions,
  LeafUserOptions,
  WriteTimeoutPolicy,
} from "../../options.ts";
import { type Directive, type Kind, block, defineSchema, readBlock } from "../rows.ts";
import { GLOBAL_ACCOUNT, singleUser } from "../authorization.ts";
import { pendingPolicy, remotes } from "./remotes.ts";
import { leafSpools } from "../spool.ts";
import { tlsRow } from "../tls.ts";
import { displayUser, quote, typeName } from "../../language/value.ts";
import { ownDuration, ownSize } from "../quantities.ts";
import { shapingRows } from "./shaping.ts";

export const ANY_HOST = "0.0.0.0";

export const writeTimeout: Kind<WriteTimeoutPolicy> = oneOf(
  ["default", "close", "retry"],
  "write_timeout must be 'default', 'close' or 'retry'",
);

/** `listen`, for any block with host and port. */
export function listenDirective<B extends { host: string; port: number }>(): Directive<B> {
  return {
    aliases: [],
    label: "`host:port` or port",
    reload: "restart",
    doc: "The address to listen on. Sets both `host` and `port`.",
    apply(draft, node, reading) {
      const address = readListen(node, reading);
      if (address === undefined) return;
      draft.host = address.host || ANY_HOST;
      draft.port = address.port;
      if (address.host !== "") reading.given("host");
      reading.given("port");
    },
  };
}

const LEAF_USER = defineSchema<LeafUserOptions>({
  name: "leafnodes.user",
  computed: {},
  rows: {
    user: {
      aliases: ["username"],
      kind: text,
      fallback: "",
      reload: "restart",
      doc: "The user name.",
    },
    password: {
      aliases: ["pass"],
      kind: text,
      fallback: "",
      reload: "restart",
      doc: "The password, as plain text or a bcrypt hash.",
    },
    account: {
      aliases: [],
      kind: text,
      fallback: GLOBAL_ACCOUNT,
      reload: "restart",
      doc: "The account that the link binds to.",
    },
    proxy_required: {
      aliases: [],
      kind: flag,
      fallback: false,
      reload: "restart",
      doc: "Require the user to connect through a trusted proxy.",
    },
  },
});

const leafUsers: Kind<readonly LeafUserOptions[]> = {
  label: "list of `{user, password, account, proxy_required}`",
  schema: LEAF_USER,
  read(node, reading) {
    if (node.value.kind !== "array") {
      const got = displayUser(node);
      return reading.error(node, `Expected users field to be an array, got ${got}`);
    }
    const users: LeafUserOptions[] = [];
    for (const item of node.value.items) {
      if (item.value.kind !== "map") {
        reading.error(item, `Expected user entry to be a map/struct, got ${displayUser(item)}`);
        continue;
      }
      const user = readBlock(LEAF_USER, item, reading);
      if (user !== undefined) users.push(user);
    }
    return users;
  },
};

const leafNkey: Kind<string> = {
  label: "public nkey",
  read(node, reading, key) {
    const value = text.read(node, reading, key);
    if (value === undefined || isPublicNkey(value, "U")) return value;
    return reading.error(node, "Not a valid public nkey for leafnode authorization");
  },
};

const LEAF_AUTHORIZATION = defineSchema<LeafAuthorizationOptions>({
  name: "leafnodes.authorization",
  computed: {},
  rows: {
    ...singleUser("restart"),
    nkey: {
      aliases: [],
      kind: leafNkey,
      fallback: null,
      reload: "restart",
      doc: "The public nkey, if there is only a single user.",
    },
    account: {
      aliases: [],
      kind: text,
      fallback: GLOBAL_ACCOUNT,
      reload: "restart",
      doc: "The account for the single user, the nkey, or links that need no authentication.",
    },
    timeout: {
      aliases: [],
      kind: timeout("leafnode authorization config", 60_000),
      fallback: null,
      reload: "restart",
      doc: "Time for a leaf node to authenticate. Defaults to 2 s, or with TLS to the TLS timeout plus 1 s.",
    },
    users: {
      aliases: [],
      kind: leafUsers,
      fallback: [],
      reload: "restart",
      doc: "Several users, each bound to an account.",
    },
    proxy_required: {
      aliases: [],
      kind: flag,
      fallback: false,
      reload: "restart",
      doc: "Accept only leaf nodes that connect through a trusted proxy.",
    },
  },
  finish(draft, node, reading) {
    const fault = leafAuthorizationFault(draft);
    if (fault !== null) reading.error(node, fault);
  },
});

function leafAuthorizationFault(auth: LeafAuthorizationOptions): string | null {
  if (auth.users.length === 0) return null;
  if (auth.user !== "") return "can not have a single user/pass and a users array";
  if (auth.nkey !== null) return "can not have a single nkey and a users array";
  const names = new Set<string>();
  for (const { user } of auth.users) {
    if (names.has(user)) {
      return `duplicate user ${quote(user)} detected in leafnode authorization`;
    }
    names.add(user);
  }
  return null;
}

/** A version of at least 2.8.0, the first in which leaf nodes report their version. */
const minVersion: Kind<string> = {
  label: "version",
  read(node, reading, key) {
    const version = text.read(node, reading, key);
    if (version === undefined) return undefined;
    if (!/^\d+\.\d+\.\d+(?![.\d])/.test(version)) {
      return reading.error(node, "invalid leafnode's minimum version: invalid semver");
    }
    if (atLeast(version, "2.8.0")) return version;
    return reading.error(node, "the minimum version should be at least 2.8.0");
  },
};

export const LEAFNODES = defineSchema<LeafNodesOptions>({
  name: "leafnodes",
  computed: {},
  directives: { listen: listenDirective() },
  notMap: (node) => `Expected map to define a leafnode, got ${typeName(node)}`,
  rows: {
    host: {
      aliases: ["net"],
      kind: text,
      fallback: ANY_HOST,
      reload: "restart",
      doc: "The interface that accepts leaf node connections.",
    },
    port: {
      aliases: [],
      kind: port,
      fallback: 0,
      reload: "restart",
      doc: "The port for leaf node connections, usually 7422. -1 picks a free port, and 0 disables it.",
    },
    authorization: {
      aliases: [],
      kind: block(LEAF_AUTHORIZATION),
      fallback: null,
      reload: "restart",
      doc: "Credentials for incoming leaf nodes. A change needs a restart. By default they authenticate like clients, whose users a reload can change.",
    },
    remotes: {
      aliases: [],
      kind: remotes,
      fallback: [],
      reload: "hot",
      doc: "The servers to which this server connects as a leaf node.",
    },
    spools: {
      aliases: [],
      kind: leafSpools,
      fallback: [],
      reload: "hot",
      doc: "Spools for incoming leaf nodes, which store messages while those are away. Only Frond.",
    },
    reconnect: {
      aliases: ["reconnect_delay", "reconnect_interval"],
      kind: unlessZero(duration("reconnect")),
      fallback: 1000,
      reload: "restart",
      doc: "The initial delay between attempts to connect to a remote.",
    },
    dial_timeout: {
      aliases: [],
      kind: duration("dial_timeout"),
      fallback: 1000,
      reload: "restart",
      doc: "Timeout for connecting to a remote. If it is not set, a slow line gets up to 10 s.",
    },
    tls: tlsRow("TLS settings for incoming leaf node connections."),
    advertise: {
      aliases: ["leafnode_advertise"],
      kind: text,
      fallback: null,
      reload: "restart",
      doc: "The `host[:port]` advertised to leaf nodes.",
    },
    no_advertise: {
      aliases: [],
      kind: flag,
      fallback: false,
      reload: "restart",
      doc: "Do not advertise this server's leaf node address to other servers.",
    },
    min_version: {
      aliases: ["minimum_version"],
      kind: minVersion,
      fallback: null,
      reload: "restart",
      doc: "Reject leaf nodes older than this version.",
    },
    compression: {
      aliases: [],
      kind: compression,
      fallback: { mode: "s2_auto", rttThresholds: [] },
      reload: "hot",
      doc: "Compression of incoming leaf links. A reload applies it only to new links.",
    },
    isolate_leafnode_interest: {
      aliases: ["isolate"],
      kind: flag,
      fallback: false,
      reload: "restart",
      doc: "Do not forward one leaf node's subscriptions and messages to other leaf nodes.",
    },
    ping_interval: {
      aliases: [],
      kind: duration("ping_interval"),
      fallback: null,
      reload: "restart",
      doc: "Interval between pings on leaf links. Defaults to the top-level value.",
    },
    ping_max: {
      aliases: [],
      kind: integer,
      fallback: null,
      reload: "restart",
      doc: "Unanswered pings after which a leaf link is closed. Defaults to the top-level value.",
    },
    write_deadline: {
      aliases: [],
      kind: duration("write_deadline"),
      fallback: null,
      reload: "restart",
      doc: "Timeout for a write to a leaf link. Defaults to the top-level value. If neither is set, a slow line gets the time that it needs.",
    },
    write_timeout: {
      aliases: [],
      kind: writeTimeout,
      fallback: "default",
      reload: "restart",
      doc: "Whether to close a leaf link or retry when a write exceeds `write_deadline`.",
    },
    ...shapingRows("an incoming leaf node"),
    max_pending: {
      aliases: [],
      kind: ownSize,
      fallback: null,
      reload: "hot",
      doc: "Maximum output buffered for one leaf link. Defaults to the top-level value. Only Frond.",
    },
    max_roster_size: {
      aliases: [],
      kind: ownSize,
      fallback: 16 * 2 ** 20,
      reload: "hot",
      doc: "Memory for the list of one account's devices, online and offline. Only Frond.",
    },
    pending_policy: {
      aliases: [],
      kind: pendingPolicy,
      fallback: "drop",
      reload: "hot",
      doc: "What to do when a slow leaf link's buffer is full: drop messages, pause the producers, or close the link. Only Frond.",
    },
    max_lag: {
      aliases: [],
      kind: ownDuration("max_lag"),
      fallback: 5000,
      reload: "hot",
      doc: "A link that needs longer than this to send its backlog counts as slow. Producers then stop waiting for it, and `pending_policy` applies. Only Frond.",
    },
  },
});
