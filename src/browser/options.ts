/** Checks the options of `startLeaf`, and derives those of the engine, the remotes and the spools. */
import { remoteIdentity } from "../config/remote-options.ts";
import { DEFAULT_LIMITS } from "../core/contract/limits.ts";
import { type EngineOptions, withName } from "../core/index.ts";
import type { DialOptions } from "../runtime/remotes/host.ts";
import type { SpoolsOptions } from "../runtime/spool/wanted.ts";
import { NATS_VERSION, RUNTIME_VERSION } from "../runtime/version.ts";
import { callback, COUNT, Fields, FLAG, type Kind, list, OBJECT, where } from "./fields.ts";
import type { LeafOptions } from "./input.ts";
import { CONNECT_TIMEOUT } from "./platform.ts";
import { type BrowserRemoteReader, INTERVAL } from "./remote-reader.ts";

export type NodeOptions = DialOptions & SpoolsOptions;

export interface CheckedOptions {
  readonly options: NodeOptions;
  readonly engine: EngineOptions;
  readonly log: NonNullable<LeafOptions["log"]> | null;
  readonly debug: boolean;
}

/** Shorter than in Node: a page changes networks often, and cannot use TCP keep-alive. */
const DEFAULT_PING_INTERVAL = 20_000;

/** Node derives this limit from the heap size, which a page does not know. */
const MAX_SUBSCRIPTION_MEMORY = 256 * 1024 * 1024;

const NAME: Kind<string> = {
  expected: "a name without spaces",
  read: (value) => (typeof value === "string" && /^\S+$/.test(value) ? value : undefined),
};

const PAYLOAD = where(
  COUNT,
  "from 1 byte to 64 MiB",
  (n) => n > 0 && n <= DEFAULT_LIMITS.maxPending,
);

/** Throws a `ConfigError`. */
export function checkOptions(
  input: LeafOptions,
  serverId: string,
  reader: BrowserRemoteReader,
): CheckedOptions {
  const fields = new Fields(input, "");
  const given = fields.get("remotes", list(OBJECT)) ?? [];
  const remotes = given.map((remote, i) => reader.remote(remote, `remotes[${i}]`));
  if (new Set(remotes.map(remoteIdentity)).size < remotes.length) {
    fields.fail("remotes", "two remotes have the same URLs and credentials");
  }
  const serverName = fields.get("serverName", NAME);
  if (remotes.some(({ spool }) => withName(spool?.prefix ?? "", serverName ?? "") === null))
    fields.fail("serverName", "the spool prefix needs a name that is one subject token");
  const reconnect = fields.get("reconnect", INTERVAL) ?? 1000;
  const checked: CheckedOptions = {
    options: {
      serverName,
      storeDir: null,
      authorization: null,
      accounts: [],
      bounds: DEFAULT_LIMITS.bounds,
      connectErrorReports: 3600,
      reconnectErrorReports: 1,
      leafnodes: {
        remotes,
        reconnect,
        dialTimeout: CONNECT_TIMEOUT,
        tls: null,
        authorization: null,
        spools: [],
        urgent: [],
      },
    },
    engine: {
      ...engineDefaults(serverId),
      serverName: serverName ?? serverId,
      clusterName: serverName ?? "",
      pingInterval: fields.get("pingInterval", INTERVAL) ?? DEFAULT_PING_INTERVAL,
      maxPayload: fields.get("maxPayload", PAYLOAD) ?? DEFAULT_LIMITS.maxPayload,
    },
    log: fields.get("log", callback<CheckedOptions["log"]>()),
    debug: fields.get("debug", FLAG) ?? false,
  };
  fields.end();
  return checked;
}

/** An engine without listeners, clusters, JetStream or a system account. */
function engineDefaults(
  serverId: string,
): Omit<EngineOptions, "serverName" | "clusterName" | "pingInterval"> {
  const listener = {
    host: "127.0.0.1",
    port: 0,
    tlsRequired: false,
    tlsVerify: false,
    authTimeout: CONNECT_TIMEOUT,
    writeTimeout: "default",
  } as const;
  return {
    ...DEFAULT_LIMITS,
    maxSubscriptionMemory: MAX_SUBSCRIPTION_MEMORY,
    ...listener,
    serverId,
    version: NATS_VERSION,
    goVersion: RUNTIME_VERSION,
    gitCommit: "",
    headers: true,
    pingMax: 2,
    jetstream: false,
    domain: "",
    tlsAvailable: false,
    connectUrls: [],
    trace: false,
    traceLength: 0,
    traceHeaders: false,
    xkey: "",
    systemAccount: "",
    websocket: null,
    route: null,
    gateway: null,
    defaultJsDomain: new Map(),
    noStall: false,
    leaf: {
      ...listener,
      ip: "",
      urls: [],
      minVersion: "",
      compression: "off",
      rttThresholds: [],
      isolated: false,
      pingInterval: 0,
      pingMax: 0,
      maxPending: DEFAULT_LIMITS.maxPending,
      pendingPolicy: "drop",
      maxLag: 5000,
      writeDeadline: DEFAULT_LIMITS.writeDeadline,
      adaptsWriteDeadline: true,
    },
  };
}
