/** The table of `frond-server` flags: their names, value types, options and help texts. */

/** Sections of the usage text, in order. */
export const SECTIONS = [
  "Server",
  "Logging",
  "JetStream",
  "MQTT",
  "Authorization",
  "TLS",
  "Cluster",
  "Profiling",
  "Common",
] as const;

export interface Flag {
  /** All names, without dashes. The first is the flag's key in a parsed command line. */
  readonly names: readonly [string, ...string[]];
  readonly kind: "text" | "integer" | "switch";
  /**
   * The dotted names of the options that take the value. Empty if the flag needs special handling.
   */
  readonly options: readonly string[];
  readonly section: (typeof SECTIONS)[number];
  /** The name of the value in the usage text; "" for none. */
  readonly value: string;
  readonly doc: string;
  /** A third value that a switch accepts besides true and false. */
  readonly word?: string;
}

type Section = Flag["section"];

function table(section: Section, rows: readonly Omit<Flag, "section">[]): readonly Flag[] {
  return rows.map((row) => ({ ...row, section }));
}

function row(
  names: string,
  kind: Flag["kind"],
  options: string,
  value: string,
  doc: string,
): Omit<Flag, "section"> {
  const [first = "", ...others] = names.split(" ");
  return {
    names: [first, ...others],
    kind,
    options: options.split(" ").filter(Boolean),
    value,
    doc,
  };
}

export const FLAGS: readonly Flag[] = [
  ...table("Server", [
    row(
      "a addr net",
      "text",
      "host",
      "<host>",
      "Listen for clients on this address (default: 0.0.0.0)",
    ),
    row(
      "p port",
      "integer",
      "port",
      "<port>",
      "Listen for clients on this port; -1 picks a free one (default: 4222)",
    ),
    row(
      "n name server_name",
      "text",
      "serverName",
      "<name>",
      "Name of the server (default: its id)",
    ),
    row("P pid", "text", "pidFile", "<file>", "Write the process id to this file"),
    row("m http_port", "integer", "httpPort", "<port>", "Port of the monitoring server"),
    row(
      "ms https_port",
      "integer",
      "httpsPort",
      "<port>",
      "Port of the monitoring server with TLS",
    ),
    row("c config", "text", "", "<file>", "Configuration file"),
    row("t", "switch", "", "", "Check the configuration file and exit"),
    row(
      "test_reload",
      "text",
      "",
      "<file>",
      "With -t: check that a server can reload into this file; exits with 3 if it needs a restart",
    ),
    {
      ...row(
        "healthcheck",
        "switch",
        "",
        "",
        "Ask the server that runs with these options whether it is healthy, and exit with 0 or 1; --healthcheck=links also checks required remotes and spools",
      ),
      word: "links",
    },
    row(
      "sl signal",
      "text",
      "",
      "<signal>[=<pid>]",
      "Send reload, reopen, ldm, term, quit or stop to a running server; <pid> may also name a pid file. With -t, reload fails if the file is rejected",
    ),
    row(
      "client_advertise",
      "text",
      "clientAdvertise",
      "<host:port>",
      "Client address to advertise to clients and other servers",
    ),
    row(
      "ports_file_dir",
      "text",
      "portsFileDir",
      "<dir>",
      "Write the listeners' URLs to <dir>/<program>_<pid>.ports",
    ),
  ]),
  ...table("Logging", [
    row("l log", "text", "logFile", "<file>", "Log to this file"),
    row("T logtime", "switch", "logtime", "", "Add timestamps to log lines (default: true)"),
    row("logtime_utc", "switch", "logtimeUtc", "", "Write timestamps in UTC (default: false)"),
    row("s syslog", "switch", "syslog", "", "Log to the system log"),
    row(
      "r remote_syslog",
      "text",
      "remoteSyslog",
      "<url>",
      "Log to a remote syslog, such as udp://localhost:514",
    ),
    row("D debug", "switch", "debug", "", "Log debug messages"),
    row("V trace", "switch", "trace", "", "Log every protocol message"),
    row(
      "VV",
      "switch",
      "trace traceVerbose",
      "",
      "Like -V, including the server's own messages on the system account",
    ),
    row("DV", "switch", "debug trace", "", "Both -D and -V"),
    row("DVV", "switch", "debug trace traceVerbose", "", "Both -D and -VV"),
    row(
      "log_size_limit",
      "integer",
      "logSizeLimit",
      "<bytes>",
      "Rotate the log file above this size (default: never)",
    ),
    row(
      "max_traced_msg_len",
      "integer",
      "maxTracedMsgLen",
      "<bytes>",
      "Truncate traced payloads to this length (default: unlimited)",
    ),
  ]),
  ...table("JetStream", [
    row("js jetstream", "switch", "jetstream", "", "Enable JetStream"),
    row("sd store_dir", "text", "storeDir", "<dir>", "Directory for JetStream data"),
  ]),
  ...table("MQTT", [
    row(
      "mqtt",
      "switch",
      "mqtt",
      "",
      "Serve MQTT on port 1883, and store its sessions and retained messages",
    ),
  ]),
  ...table("Authorization", [
    row("user", "text", "authorization.user", "<user>", "User name required to connect"),
    row("pass", "text", "authorization.password", "<password>", "Password required to connect"),
    row("auth", "text", "authorization.token", "<token>", "Token required to connect"),
  ]),
  ...table("TLS", [
    row("tls", "switch", "", "", "Enable TLS without client certificates (default: false)"),
    row("tlscert", "text", "", "<file>", "Server certificate"),
    row("tlskey", "text", "", "<file>", "Private key of the server certificate"),
    {
      ...row(
        "tlsverify",
        "switch",
        "",
        "",
        "Enable TLS and verify client certificates (true, false or optional)",
      ),
      word: "optional",
    },
    row("tlscacert", "text", "", "<file>", "CA certificate for verifying client certificates"),
  ]),
  ...table("Cluster", [
    row("routes", "text", "", "<url, url>", "Cluster members to connect to"),
    row("cluster", "text", "", "<url>", "Listen for routes at nats://[user:password@]host:port"),
    row("cluster_name", "text", "cluster.name", "<name>", "Name of the cluster"),
    row(
      "no_advertise",
      "switch",
      "cluster.noAdvertise",
      "",
      "Do not advertise the other cluster members to clients",
    ),
    row(
      "cluster_advertise",
      "text",
      "cluster.advertise",
      "<host:port>",
      "Route address to advertise to the other members",
    ),
    row(
      "connect_retries",
      "integer",
      "cluster.connectRetries",
      "<number>",
      "Number of times to retry a discovered member",
    ),
    row("cluster_listen", "text", "", "<url>", "The same as --cluster"),
  ]),
  ...table("Profiling", [
    row(
      "profile",
      "integer",
      "profPort",
      "<port>",
      "Accepted for compatibility; nothing listens there",
    ),
  ]),
  ...table("Common", [
    row("h help", "switch", "", "", "Show this text"),
    row("v version", "switch", "", "", "Show the version"),
    row("help_tls", "switch", "", "", "Show how TLS is configured"),
  ]),
];
