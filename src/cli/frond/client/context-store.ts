/**
 * Stores contexts in the same files and format as the `nats` command, so that both can share them.
 * A context is `$XDG_CONFIG_HOME/nats/context/NAME.json` (by default below `~/.config`). The
 * selected context is named in `nats/context.txt`, and the previous one in
 * `nats/previous-context.txt`.
 *
 * Unknown keys are preserved when a context is saved.
 */
import { readdirSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { parseJson } from "../../../core/index.ts";
import type { Globals } from "../globals.ts";
import { CliError } from "../errors.ts";
import { toJson } from "../text/output.ts";
import { removeDurably, makeFoldersDurably } from "../../../platform/files/durable-folders.ts";
import { writeAtomicallySync } from "../../../platform/files/atomic-write.ts";

/** The keys of a context file, in the order they are written. */
export interface ContextSettings {
  description: string;
  url: string;
  socks_proxy: string;
  token: string;
  user: string;
  password: string;
  creds: string;
  nkey: string;
  cert: string;
  key: string;
  ca: string;
  nsc: string;
  jetstream_domain: string;
  jetstream_api_prefix: string;
  jetstream_event_prefix: string;
  inbox_prefix: string;
  user_jwt: string;
  user_seed: string;
  color_scheme: string;
  tls_first: boolean;
  windows_cert_store: string;
  windows_cert_match_by: string;
  windows_cert_match: string;
  windows_ca_certs_match: string[] | null;
}

export const DEFAULT_URL = "nats://127.0.0.1:4222";

/** A context without anything set, not even a URL. */
export function emptySettings(): ContextSettings {
  return {
    description: "",
    url: "",
    socks_proxy: "",
    token: "",
    user: "",
    password: "",
    creds: "",
    nkey: "",
    cert: "",
    key: "",
    ca: "",
    nsc: "",
    jetstream_domain: "",
    jetstream_api_prefix: "",
    jetstream_event_prefix: "",
    inbox_prefix: "",
    user_jwt: "",
    user_seed: "",
    color_scheme: "",
    tls_first: false,
    windows_cert_store: "",
    windows_cert_match_by: "",
    windows_cert_match: "",
    windows_ca_certs_match: null,
  };
}

export class ContextStore {
  readonly #env: NodeJS.ProcessEnv;

  constructor(env: NodeJS.ProcessEnv = process.env) {
    this.#env = env;
  }

  get #root(): string {
    const root = this.#rootOrNull();
    if (root !== null) return root;
    throw new CliError("no home directory for contexts: set HOME or XDG_CONFIG_HOME");
  }

  /** Returns null for a user without a home directory, who then has no contexts. */
  #rootOrNull(): string | null {
    try {
      return join(this.#env["XDG_CONFIG_HOME"] || join(homedir(), ".config"), "nats");
    } catch {
      return null;
    }
  }

  /** The file of the named context. */
  path(name: string): string {
    return join(this.#root, "context", `${name}.json`);
  }

  names(): string[] {
    try {
      return readdirSync(join(this.#root, "context"))
        .filter((file) => file.endsWith(".json"))
        .map((file) => file.slice(0, -".json".length))
        .filter((name) => name !== "" && !name.includes(".."))
        .sort();
    } catch {
      return [];
    }
  }

  has(name: string): boolean {
    return this.names().includes(name);
  }

  load(name: string): ContextSettings {
    checkName(name);
    return readContextFile(this.path(name), name);
  }

  save(name: string, settings: ContextSettings): void {
    checkName(name);
    if (
      [settings.user, settings.creds, settings.nkey, settings.nsc, settings.user_jwt].filter(
        Boolean,
      ).length > 1
    ) {
      throw new CliError(
        "too many types of credentials. Choose only one from 'user/token', 'creds', 'nkey', 'nsc'",
      );
    }
    makeFoldersDurably(join(this.#root, "context"), { keepsOwner: false });
    writeAtomicallySync(this.path(name), toJson(settings), { isShared: true });
  }

  remove(name: string): void {
    checkName(name);
    removeDurably(this.path(name), { force: true });
  }

  selected(): string | undefined {
    const root = this.#rootOrNull();
    return root === null ? undefined : readName(join(root, "context.txt"));
  }

  previous(): string | undefined {
    return readName(join(this.#root, "previous-context.txt"));
  }

  /** Makes this context the default and remembers the previous one. `undefined` selects none. */
  select(name: string | undefined): void {
    if (name !== undefined) this.load(name);
    makeFoldersDurably(join(this.#root, "context"), { keepsOwner: false });
    const before = this.selected();
    if (before !== undefined)
      writeAtomicallySync(join(this.#root, "previous-context.txt"), before, { isShared: true });
    if (name === undefined) removeDurably(join(this.#root, "context.txt"), { force: true });
    else writeAtomicallySync(join(this.#root, "context.txt"), name, { isShared: true });
  }
}

/** Reads a context from any file; missing keys are empty. */
export function readContextFile(path: string, name: string): ContextSettings {
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch {
    throw new CliError(`context not found: "${name}"`);
  }
  const parsed = parseJson(text);
  if (!parsed.ok) throw new CliError(`context "${name}" is not JSON`);
  const { value } = parsed;
  if (typeof value !== "object" || value === null) {
    throw new CliError(`context "${name}" is not a JSON object`);
  }
  const settings = settingsOf(value, name);
  for (const key of ["creds", "nkey", "cert", "key", "ca"] as const) {
    settings[key] = expandPath(settings[key]);
  }
  return settings;
}

/** As in `nats`, a known key may have any letter case, and null leaves it empty. */
function settingsOf(file: object, name: string): ContextSettings {
  const empty = new Map<string, unknown>(Object.entries(emptySettings()));
  const entries = Object.entries(file).flatMap(([key, value]: [string, unknown]) => {
    const known = key.toLowerCase();
    if (!empty.has(known)) return [[key, value]];
    if (value === null) return [];
    if (typeof value === typeof empty.get(known)) return [[known, value]];
    throw new CliError(`context "${name}" has a value of the wrong type for "${key}"`);
  });
  return { ...emptySettings(), ...(Object.fromEntries(entries) as object) };
}

/** Overrides a context's settings with the flags and environment variables. */
export function applyGlobals(settings: ContextSettings, globals: Globals): ContextSettings {
  const result = { ...settings };
  const over = (key: keyof ContextSettings, value: string | undefined): void => {
    if (value !== undefined && value !== "") Object.assign(result, { [key]: value });
  };
  over("url", globals.server);
  over("creds", globals.creds);
  over("nkey", globals.nkey);
  over("user_jwt", globals.jwt);
  over("user_seed", globals.seed);
  over("cert", globals.tlscert);
  over("key", globals.tlskey);
  over("ca", globals.tlsca);
  over("jetstream_api_prefix", globals.jsApiPrefix);
  over("jetstream_event_prefix", globals.jsEventPrefix);
  over("jetstream_domain", globals.jsDomain);
  over("inbox_prefix", globals.inboxPrefix);
  over("color_scheme", globals.colors);
  over("token", globals.token);
  if (globals.user !== undefined && globals.password === undefined) {
    // As in `nats`, a user name without a password is a token.
    over("token", globals.user);
  } else {
    over("user", globals.user);
    over("password", globals.password);
  }
  if (globals.socksProxy !== undefined) {
    result.socks_proxy = /^(?:none|NONE|-)$/.test(globals.socksProxy) ? "" : globals.socksProxy;
  }
  if (globals.tlsFirst) result.tls_first = true;
  if (result.url === "" && result.nsc === "") result.url = DEFAULT_URL;
  return result;
}

/** Expands `$VAR` and a leading `~`, which paths in context files may contain. */
export function expandPath(path: string): string {
  const expanded = path.replace(/\$(?:\{(\w+)\}|(\w+))/g, (_, braced?: string, bare?: string) => {
    return process.env[braced ?? bare ?? ""] ?? "";
  });
  return expanded.startsWith("~") ? homedir() + expanded.slice(1) : expanded;
}

function checkName(name: string): void {
  if (name === "") throw new CliError("invalid context name: name is empty");
  if (name.includes("..")) {
    throw new CliError(`invalid context name: "${name}" must not contain ".."`);
  }
  if (/[/\\]/.test(name)) {
    throw new CliError(`invalid context name: "${name}" must not contain "/" or "\\"`);
  }
}

function readName(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8").trim() || undefined;
  } catch {
    return undefined;
  }
}
