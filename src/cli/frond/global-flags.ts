/** The flags that every command takes. `frond.ts` needs them before it loads any command. */
import { type Command, Option } from "commander";

/** The values of the flags and environment variables, before a context is applied. */
export interface Globals {
  server?: string;
  user?: string;
  password?: string;
  token?: string;
  creds?: string;
  nkey?: string;
  jwt?: string;
  seed?: string;
  tlscert?: string;
  tlskey?: string;
  tlsca?: string;
  socksProxy?: string;
  jsApiPrefix?: string;
  jsEventPrefix?: string;
  jsDomain?: string;
  inboxPrefix?: string;
  colors?: string;
  connectionName?: string;
  contextName?: string;
  noContext: boolean;
  tlsFirst: boolean;
  trace: boolean;
  timeoutMs: number;
}

type TextOption = Exclude<keyof Globals, "noContext" | "tlsFirst" | "trace" | "timeoutMs">;

export interface Row {
  readonly to: TextOption;
  readonly flag: string;
  readonly env?: string;
  readonly file?: true;
  readonly doc: string;
}

export const ROWS: readonly Row[] = [
  {
    to: "server",
    flag: "-s, --server <url>",
    env: "NATS_URL",
    doc: "The server's URL, or several with commas between them",
  },
  {
    to: "user",
    flag: "--user <user>",
    env: "NATS_USER",
    doc: "Log in with this user name; without a password it is sent as a token",
  },
  {
    to: "password",
    flag: "--password <password>",
    env: "NATS_PASSWORD",
    doc: "The password of --user",
  },
  { to: "token", flag: "--token <token>", env: "NATS_TOKEN", doc: "Log in with this token" },
  { to: "connectionName", flag: "--connection-name <name>", doc: "Name of the connection" },
  {
    to: "creds",
    flag: "--creds <location>",
    env: "NATS_CREDS",
    doc: "Log in with this .creds file",
  },
  {
    to: "nkey",
    flag: "--nkey <location>",
    env: "NATS_NKEY",
    doc: "Log in with the nkey seed in this file",
  },
  {
    to: "jwt",
    flag: "--jwt <location>",
    env: "NATS_JWT",
    doc: "Log in with this JWT, together with --seed",
  },
  {
    to: "seed",
    flag: "--seed <location>",
    env: "NATS_SEED",
    doc: "The seed that belongs to --jwt",
  },
  {
    to: "tlscert",
    flag: "--tlscert <file>",
    env: "NATS_CERT",
    file: true,
    doc: "Present this client certificate",
  },
  {
    to: "tlskey",
    flag: "--tlskey <file>",
    env: "NATS_KEY",
    file: true,
    doc: "The key of --tlscert",
  },
  {
    to: "tlsca",
    flag: "--tlsca <file>",
    env: "NATS_CA",
    file: true,
    doc: "Trust the CA certificates in this file",
  },
  {
    to: "socksProxy",
    flag: "--socks-proxy <proxy>",
    env: "NATS_SOCKS_PROXY",
    doc: "SOCKS5 proxy (only saved in contexts, not used)",
  },
  {
    to: "jsApiPrefix",
    flag: "--js-api-prefix <prefix>",
    doc: "JetStream API prefix, for frond fleet",
  },
  {
    to: "jsEventPrefix",
    flag: "--js-event-prefix <prefix>",
    doc: "JetStream event prefix (only saved in contexts, not used)",
  },
  {
    to: "jsDomain",
    flag: "--js-domain <domain>",
    doc: "JetStream domain, for frond fleet",
  },
  { to: "inboxPrefix", flag: "--inbox-prefix <prefix>", doc: "Prefix for reply subjects" },
  {
    to: "colors",
    flag: "--colors <scheme>",
    env: "NATS_COLOR",
    doc: "Color scheme (only saved in contexts, not used)",
  },
  {
    to: "contextName",
    flag: "--context <name>",
    env: "NATS_CONTEXT",
    doc: "Use this saved context instead of the selected one",
  },
];

/** Declares the global flags, which are accepted before and after the command name. */
export function addGlobalFlags(program: Command): void {
  for (const row of ROWS) {
    program.option(row.flag, row.env === undefined ? row.doc : `${row.doc} ($${row.env})`);
  }
  program
    .option("--tlsfirst", "Start TLS at once, for a server with handshake_first")
    .option("--no-tlsfirst")
    .addOption(new Option("--tls-first").hideHelp())
    .option(
      "--timeout <duration>",
      "How long the server or a service may take to answer ($NATS_TIMEOUT)",
    )
    .option("--trace", "Log connection events")
    .option("--no-context", "Ignore saved contexts");
}
