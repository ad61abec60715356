/** The defaults of a remote and its spool. The option tables share them with browsers, which load no tables. */
import { DEFAULT_TIME_KEY, type Millis, NO_SHAPING } from "../core/index.ts";
import type { LeafRemoteOptions } from "./options.ts";
import type { SpoolOptions } from "./spool-options.ts";

/** The time for a hub's first INFO on a fast line, if `first_info_timeout` is not set. */
export const FIRST_INFO_TIMEOUT: Millis = 1000;

export const REMOTE_DEFAULTS: Omit<LeafRemoteOptions, "secrets"> = {
  urls: [],
  account: "$G",
  credentials: null,
  nkey: null,
  tokenAsUser: null,
  tls: null,
  hub: false,
  denyImports: [],
  denyExports: [],
  allowImports: null,
  allowExports: null,
  noRandomize: false,
  wsCompression: false,
  wsNoMasking: false,
  jetstreamClusterMigrate: null,
  isolateLeafnodeInterest: false,
  requestIsolation: false,
  compression: { mode: "s2_auto", rttThresholds: [] },
  firstInfoTimeout: null,
  dialTimeout: null,
  disabled: false,
  proxy: null,
  ignoreDiscoveredServers: false,
  required: false,
  reconnectMax: null,
  ...NO_SHAPING,
  maxPending: null,
  pendingPolicy: null,
  maxLag: null,
  spool: null,
  fleet: null,
  filter: null,
};

export const SPOOL_DEFAULTS: Omit<SpoolOptions, "prefix"> = {
  subjects: [],
  store: "file",
  dir: null,
  maxBytes: 2 ** 30,
  maxMsgs: 0,
  // A late reading is still a reading.
  maxAge: 0,
  discard: "auto",
  sync: "auto",
  keepDelivered: 0,
  rate: 0,
  noInterest: "keep",
  requests: false,
  acknowledge: false,
  confirm: "auto",
  timestamp: "off",
  timeKey: DEFAULT_TIME_KEY,
  batch: false,
  latest: [],
};
