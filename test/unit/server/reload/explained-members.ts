/** The members of `Options` that a reload accepts without reading them, each with the reason why that is right. */

/** The paths of a block's members. */
const of = (block: string, members: string): string[] =>
  members.split(" ").map((member) => (block === "" ? member : `${block}.${member}`));

const inEach = (blocks: string, members: string): string[] =>
  blocks.split(" ").flatMap((block) => of(block, members));

const RULES = "publish.allow publish.deny subscribe.allow subscribe.deny";
const PERMISSIONS = `${RULES} responses.max responses.expires`;
const FIRST = "handshakeFirst.enabled handshakeFirst.fallback";
const LISTENERS = "tls leafnodes.tls websocket.tls mqtt.tls mqtt.listeners.tls";
const DIALLERS =
  "resolverTls gateway.gateways.tls leafnodes.remotes.tls leafnodes.remotes.proxy.tls";

/** The process or `startServer` applies them around the server's reload. `cli/server-log` and `cli/server` test them. */
const OF_THE_PROCESS = of(
  "",
  "debug logtime logtimeUtc logFormat logFile syslog remoteSyslog pidFile portsFileDir",
);

/** The server reads them from its current options at each use, such as a dial or a new connection. */
const READ_AT_EACH_USE = [
  ...of("", "traceVerbose connectErrorReports reconnectErrorReports"),
  ...of("ui", "token maxPages hosts"),
  ...of(
    "bounds",
    "httpHeaders httpOpenRequests httpRequestsAhead httpHeaderTimeout httpIdleTimeout",
  ),
  ...of(
    "bounds",
    "monitorWriteDeadline proxyHeaderTimeout importDepth renamedSubject endedRequests",
  ),
  ...of(
    "bounds",
    "lateAnswers loggedRefusals jsonLevels queueNameLength tracedHeaders requestValues",
  ),
  ...of("bounds", "streamInputs waitingPulls schedulePattern backupEntry endingSubscriptions"),
  ...of("cluster", "connectRetries connectBackoff"),
  ...of("cluster.permissions", RULES),
  ...of("leafnodes", "maxRosterSize urgent linger maxBandwidth"),
  ...of("leafnodes.remotes", "tokenAsUser firstInfoTimeout dialTimeout required"),
  ...of("leafnodes.remotes", "reconnectMax linger maxBandwidth"),
  ...of("leafnodes.remotes.secrets", "token password credentials"),
  ...inEach("websocket.tls mqtt.tls mqtt.listeners.tls leafnodes.remotes.tls", "timeout"),
  ...inEach("tls leafnodes.tls leafnodes.remotes.tls", FIRST),
];

/** Loading the configuration has already checked them, or has copied them into other members. */
const USED_WHILE_LOADING = [
  ...of("", "reloadBounds jetstream.storeDir"),
  ...of("accounts", "nkey imports.kind exports.accounts exports.accountTokenPosition"),
  ...inEach("accounts.defaultPermissions authorization.defaultPermissions", PERMISSIONS),
];

/** A restart would not apply them either. */
const WITHOUT_EFFECT = [
  ...of("jetstream", "metaCompact metaCompactSize metaCompactSync limits.maxHaAssets"),
  ...of("", "accounts.jetstream.clusterTraffic"),
  ...of("", "leafnodes.remotes.jetstreamClusterMigrate.leaderMigrateDelay"),
  ...of("cluster", "authorization.token authorization.proxyRequired"),
  ...of("cluster.permissions.responses", "max expires"),
  ...inEach(LISTENERS, "verifyCertAndCheckKnownUrls insecure"),
  ...inEach("leafnodes.tls websocket.tls mqtt.tls mqtt.listeners.tls", "connectionRateLimit"),
  ...inEach(DIALLERS, "verify verifyAndMap verifyCertAndCheckKnownUrls connectionRateLimit"),
  ...inEach("resolverTls gateway.gateways.tls", `timeout ${FIRST}`),
  ...inEach("websocket.tls mqtt.tls mqtt.listeners.tls cluster.tls gateway.tls", FIRST),
  ...of("leafnodes.remotes.proxy.tls", FIRST),
];

/** Routes and gateways share the type of the clients' `authorization`, but not these blocks. */
export const UNUSED_BLOCKS =
  /^(cluster|gateway)\.authorization\.(authCallout|defaultPermissions|nkeys|users)\./;

export const EXPLAINED: ReadonlySet<string> = new Set([
  ...OF_THE_PROCESS,
  ...READ_AT_EACH_USE,
  ...USED_WHILE_LOADING,
  ...WITHOUT_EFFECT,
]);
