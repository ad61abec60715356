/** Converts a page's input for a remote into the options that the server layer uses. */
import { DEFAULT_SPOOL_DIRECTORY, spoolOptionsFault } from "../config/spool-options.ts";
import { parseCredentials } from "../auth/keys/creds.ts";
import { isUserSeed } from "../config/checks/nkey-format.ts";
import type { LeafRemoteOptions, LinkFilter, ServerUrl, SpoolOptions } from "../config/index.ts";
import { REMOTE_DEFAULTS, SPOOL_DEFAULTS } from "../config/remote-defaults.ts";
import { spoolExportFault } from "../config/remote-options.ts";
import { parseServerUrl } from "../config/tables/server-url.ts";
import {
  loginFault,
  type RemoteLogin,
  secretFunctions,
  withLogin,
} from "../config/remote-login.ts";
import type { SecretFunction } from "../config/secret-function.ts";
import type { RemoteCredentials, RemoteReader } from "../runtime/remotes/remotes.ts";
import {
  callback,
  COUNT,
  DURATION,
  either,
  Fields,
  FLAG,
  type Kind,
  list,
  OBJECT,
  RATE,
  SIZE,
  SUBJECTS,
  TEXT,
  where,
  word,
} from "./fields.ts";
import type { LeafRemoteInput } from "./input.ts";

/** The spool is smaller than in Node, because a page also holds its persistent spool in memory. */
const PAGE_SPOOL_DEFAULTS = { ...SPOOL_DEFAULTS, maxBytes: 64 * 1024 * 1024 };
const MIN_SPOOL_BYTES = 128;

export const INTERVAL = where(DURATION, "above 0", (time) => time > 0);

const URLS = list<ServerUrl>({
  expected: "a ws:// or wss:// URL",
  read(value) {
    const text = value instanceof URL ? value.href : (TEXT.read(value) ?? "");
    const url = parseServerUrl(text, /^\s*wss/i.test(text) ? 443 : 80);
    const isUsable =
      url && /^wss?$/.test(url.scheme) && url.host && url.port > 0 && url.port < 65_536;
    return isUsable ? url : undefined;
  },
});

/** One wss:// URL gives TLS to all, and the browser takes that from the scheme. */
const secured = (urls: ServerUrl[]): ServerUrl[] =>
  urls.some(({ scheme }) => scheme === "wss")
    ? urls.map((url) => ({ ...url, scheme: "wss", text: url.text.replace(/^ws:/i, "wss:") }))
    : urls;

const RULES = list<string>({
  expected: "a subject without {{account-hash()}}",
  read: (value) => SUBJECTS.read([value])?.find((subject) => !subject.includes("{{")),
});

const SEED: Kind<string> = {
  expected: "a user seed (SU…)",
  read: (value) => (typeof value === "string" && isUserSeed(value) ? value : undefined),
};

const SECRET = either(TEXT, callback<SecretFunction>());

type Keys = Pick<LeafRemoteOptions, "credentials" | "nkey">;

export class BrowserRemoteReader implements RemoteReader<LeafRemoteInput> {
  /**
   * The texts of credentials files by name. A remote's options hold only the name, because it
   * appears in errors and in the spool's storage.
   */
  readonly files = new Map<string, string>();

  remote(input: LeafRemoteInput, path = "remote"): LeafRemoteOptions {
    const fields: Fields = new Fields(input, path);
    if (fields.get("fleet", either<boolean, object>(FLAG, OBJECT)))
      fields.fail("fleet", "frond/browser does not support fleet; use a leaf node on Node.js");
    const urls = secured([fields.get("url", URLS) ?? [], fields.get("urls", URLS) ?? []].flat());
    const login = readLogin(fields);
    const spool = fields.get("spool", OBJECT);
    const remote: LeafRemoteOptions = {
      ...fields.over(REMOTE_DEFAULTS, {
        tokenAsUser: FLAG,
        denyImports: RULES,
        denyExports: RULES,
        allowImports: SUBJECTS,
        allowExports: SUBJECTS,
        noRandomize: FLAG,
        requestIsolation: FLAG,
        ignoreDiscoveredServers: FLAG,
        firstInfoTimeout: INTERVAL,
        dialTimeout: INTERVAL,
        reconnectMax: DURATION,
        disabled: FLAG,
        maxPending: SIZE,
        pendingPolicy: word("drop", "pause", "close"),
        maxLag: DURATION,
        urgent: SUBJECTS,
        linger: DURATION,
        maxBandwidth: RATE,
        filter: callback<LinkFilter>(),
      }),
      urls: urls.map((url) => ((login.token ?? login.user) === null ? url : withLogin(url, login))),
      secrets: secretFunctions(login),
      ...this.#keys(fields),
      spool: spool && readSpool(new Fields(spool, fields.pathOf("spool"))),
      // The browser decides on compression.
      compression: { mode: "off", rttThresholds: [] },
    };
    fields.end();
    if (urls.length === 0) fields.fail("url", "a remote needs a URL");
    const fault = spoolExportFault(remote);
    return fault === null ? remote : fields.fail("spool", fault);
  }

  keys(given: RemoteCredentials): Keys {
    const fields = new Fields(given, "credentials");
    readLogin(fields);
    const keys = this.#keys(fields);
    fields.end();
    return keys;
  }

  #keys(fields: Fields): Keys {
    const [text, nkey] = [fields.get("credentials", SECRET), fields.get("nkey", SEED)];
    if (text === null) return { credentials: null, nkey };
    if (nkey !== null) fields.fail("nkey", "a remote cannot have both credentials and nkey");
    if (typeof text === "function") return { credentials: null, nkey };
    const parsed = parseCredentials(text);
    if (typeof parsed === "string") {
      return fields.fail("credentials", `expected the text of a .creds file, but it ${parsed}`);
    }
    // The JWT's signature identifies it, and its start is no secret.
    const credentials = `creds-${parsed.jwt.split(".").at(-1)?.slice(0, 12)}`;
    this.files.set(credentials, text);
    return { credentials, nkey };
  }
}

function readLogin(fields: Fields): Required<RemoteLogin> {
  const login = {
    token: fields.get("token", SECRET),
    user: fields.get("user", TEXT),
    password: fields.get("password", SECRET),
    credentials: fields.get("credentials", SECRET),
  };
  const fault = loginFault(login);
  return fault === null ? login : fields.fail(...fault);
}

function readSpool(fields: Fields): SpoolOptions {
  const size = where(
    SIZE,
    `but not 1 to ${MIN_SPOOL_BYTES - 1}`,
    (n) => n === 0 || n >= MIN_SPOOL_BYTES,
  );
  // Each IndexedDB write is durable. "always" would only make `flush()` hang on a full storage.
  const sync = fields.get("sync", either(word("auto", "always"), INTERVAL));
  const spool: SpoolOptions = {
    ...fields.over(PAGE_SPOOL_DEFAULTS, {
      subjects: SUBJECTS,
      store: word("file", "memory"),
      maxBytes: size,
      maxMsgs: COUNT,
      maxAge: DURATION,
      discard: word("auto", "old", "new"),
      rate: COUNT,
      noInterest: either(word("keep", "drop"), INTERVAL),
      acknowledge: FLAG,
      requests: FLAG,
      confirm: word("auto", "stream", "hub"),
      timestamp: word("header", "json", "off"),
      timeKey: TEXT,
      batch: FLAG,
      latest: SUBJECTS,
    }),
    dir: fields.get("dir", TEXT) || DEFAULT_SPOOL_DIRECTORY,
    ...(typeof sync === "number" && { sync }),
    prefix: fields.get("prefix", TEXT) ?? undefined,
  };
  fields.end();
  const fault = spoolOptionsFault(spool);
  return fault === null ? spool : fields.fail(fault.option, fault.text);
}
