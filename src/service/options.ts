/**
 * The `service {}` block. It is read by tables like every other block, so all errors are reported
 * at once, with their places.
 */
import type { ConfigHost } from "../config/index.ts";
import { type GuestBlock, loadConfig } from "../config/load.ts";
import { problemAt } from "../config/config-error.ts";
import {
  flag,
  integer,
  oneOf,
  readListen,
  strictDuration,
  text,
  textList,
} from "../config/tables/value-readers.ts";
import {
  block,
  defaultsOf,
  defineSchema,
  readInto,
  type Kind,
  type Reading,
  type Row,
} from "../config/tables/rows.ts";
import { type ConfigNode, quote, typeName } from "../config/language/value.ts";
import { timeKind } from "../config/tables/limits.ts";
import { DEFAULT_ADVANCED_LIMITS } from "../core/contract/limits.ts";
import { redactedUrl, type Millis } from "../core/index.ts";
import {
  completeLimits,
  DEFAULT_PLANS,
  JETSTREAM_NUMBERS,
  LIMIT_FLAGS,
  LIMIT_NUMBERS,
  type Limits,
  type Plan,
} from "./plans/plan.ts";
import { bytesOf, timeOf } from "../config/tables/quantities.ts";

export interface NewAccountsOptions {
  /** How many accounts one address may open per `every`. */
  readonly perAddress: number;
  readonly every: Millis;
}

export interface MailOptions {
  /** `smtp://user:password@host:port`; null: mails go into `dir`. */
  readonly smtp: string | null;
  readonly from: string;
  readonly dir: string | null;
}

/** Limits of the service's HTTP server. */
export interface HttpLimits {
  readonly connections: number;
  readonly answerTimeout: Millis;
  readonly body: number;
  readonly httpHeaders: number;
  readonly httpHeaderTimeout: Millis;
  readonly httpIdleTimeout: Millis;
  readonly httpOpenRequests: number;
  readonly httpRequestsAhead: number;
  readonly tlsRecords: number;
}

export interface ServiceOptions {
  readonly listen: { readonly host: string; readonly port: number };
  /** The URL that users see; null for the listen address. */
  readonly publicUrl: string | null;
  /** Tells users how to get the `frond` command, on the page and in answers to nsc. */
  readonly installHint: string;
  readonly store: string;
  readonly newAccounts: NewAccountsOptions;
  readonly mail: MailOptions;
  /** A URL that must approve each change of plan. */
  readonly hook: string | null;
  /** Proxies whose `X-Forwarded-For` is trusted. */
  readonly trustedProxies: readonly string[];
  /** Plain HTTP although the hub has certificates, for a proxy that has its own. */
  readonly noTls: boolean;
  readonly bounds: HttpLimits;
  readonly plans: readonly Plan[];
}

function row<T, B>(kind: Kind<T>, fallback: T, doc: string, aliases: string[] = []): Row<T, B> {
  return { kind, fallback, doc, aliases, reload: "hot" };
}

const optional = (kind: Kind<string>): Kind<string | null> => kind;

const listen: Kind<ServiceOptions["listen"]> = {
  label: "host:port or port",
  read(node, reading) {
    const found = readListen(node, reading);
    return found && { host: found.host === "" ? "127.0.0.1" : found.host, port: found.port };
  },
};

const httpUrl: Kind<string | null> = {
  label: "URL",
  read(node, reading, key) {
    const url = text.read(node, reading, key);
    if (url === undefined) return undefined;
    if (/^https?:\/\/[^/\s]+/.test(url) && URL.canParse(url)) return url.replace(/\/+$/, "");
    return reading.error(
      node,
      `${key} must be an http or https URL, got ${quote(redactedUrl(url))}`,
    );
  },
};

const smtpUrl: Kind<string | null> = {
  label: "URL",
  read(node, reading, key) {
    const url = text.read(node, reading, key);
    if (url === undefined) return undefined;
    // The error leaves out the URL, which may contain a password.
    if (/^smtps?:\/\/./.test(url) && URL.canParse(url)) return url;
    return reading.error(node, `${key} must be an smtp or smtps URL`);
  },
};

/** In a file, a number without a unit is seconds. */
const period: Kind<Millis> = {
  label: "duration",
  read(node, reading, key) {
    const time = timeOf(node);
    if (time !== null) return time;
    if (node.value.kind === "integer") return Number(node.value.value) * 1000;
    return strictDuration((fault) => `error parsing ${key}: ${fault}`).read(node, reading, key);
  },
};

const atLeastOne: Kind<number> = {
  ...integer,
  read(node, reading, key) {
    const value = bytesOf(node) ?? integer.read(node, reading, key);
    if (value === undefined || value >= 1) return value;
    return reading.error(node, `${key} must be 1 or more`);
  },
};

const NEW_ACCOUNTS = defineSchema<NewAccountsOptions>({
  name: "new_accounts",
  computed: {},
  rows: {
    per_address: row(atLeastOne, 10, "Accounts that one address may open per time window."),
    every: row(period, 3_600_000, "The time window of `per_address`."),
  },
});

const MAIL = defineSchema<MailOptions>({
  name: "mail",
  computed: {},
  rows: {
    smtp: row(smtpUrl, null, "The mail server."),
    from: row(text, "Frond <service@localhost>", "The sender."),
    dir: row(optional(text), null, "Write mails into this folder instead, one file per mail."),
  },
});

/** Friendlier aliases for the limit names in tokens. */
const LIMIT_ALIASES: Readonly<Record<string, string>> = {
  conns: "conn",
  leafs: "leaf",
  consumers: "consumer",
};

const NUMBERS: readonly string[] = [...LIMIT_NUMBERS, ...JETSTREAM_NUMBERS];
const FLAGS: readonly string[] = LIMIT_FLAGS;

const limits: Kind<Limits> = {
  label: "map of limits",
  read(node, reading) {
    if (node.value.kind !== "map") {
      return reading.error(node, `limits must be a map, got ${typeName(node)}`);
    }
    const given: Record<string, number | boolean> = {};
    for (const [key, child] of node.value.entries) {
      const name = LIMIT_ALIASES[key.toLowerCase()] ?? key.toLowerCase();
      const value = readLimit(name, key, child, reading);
      if (value !== undefined) given[name] = value;
    }
    return completeLimits(given);
  },
};

function readLimit(
  name: string,
  key: string,
  node: ConfigNode,
  reading: Reading,
): number | boolean | undefined {
  if (FLAGS.includes(name)) return flag.read(node, reading, key);
  if (!NUMBERS.includes(name)) {
    const names = [...Object.keys(LIMIT_ALIASES), ...NUMBERS, ...FLAGS];
    return reading.unknown(node, key, names, `unknown limit ${quote(key)}`);
  }
  const value = bytesOf(node) ?? integer.read(node, reading, key);
  if (value === undefined || (value >= -1 && Number.isSafeInteger(value))) return value;
  return reading.error(node, `${key} must be -1 (unlimited) or more`);
}

const planName: Kind<string> = {
  label: "text",
  read(node, reading, key) {
    const name = text.read(node, reading, key);
    if (name === undefined || /^\S(?:.{0,62}\S)?$/.test(name)) return name;
    return reading.error(node, "the name of a plan has 1 to 64 characters");
  },
};

const PLAN = defineSchema<Plan>({
  name: "plan",
  computed: {},
  rows: {
    name: row(planName, "", "The plan's name."),
    price: row(text, "", "The price, as free text."),
    default: row(flag, false, "Whether new accounts get this plan."),
    email: row(
      oneOf(["none", "required"], "email must be none or required"),
      "none",
      "Whether an address must be verified first.",
    ),
    over_limit: row(
      oneOf(["warn", "block"], "over_limit must be warn or block"),
      "warn",
      "What happens when the month's `data` is used up.",
    ),
    limits: row(limits, completeLimits({}), "Limits by the names that account tokens give them."),
  },
  finish(draft, node, reading) {
    if (draft.name === "") reading.error(node, "a plan needs a name");
  },
});

const plans: Kind<readonly Plan[]> = {
  label: "list of plans",
  schema: PLAN,
  read(node, reading, key) {
    if (node.value.kind !== "array") {
      return reading.error(node, `plans must be a list, got ${typeName(node)}`);
    }
    const before = reading.errors.length;
    const found: Plan[] = [];
    for (const item of node.value.items) {
      const plan = block(PLAN).read(item, reading, key);
      if (plan === undefined) continue;
      if (found.some(({ name }) => sameName(name, plan.name))) {
        reading.error(item, `duplicate plan ${quote(plan.name)}`);
      }
      found.push(plan);
    }
    if (reading.errors.length > before) return undefined;
    const defaults = found.filter((plan) => plan.default);
    if (defaults.length === 1) return found;
    return reading.error(node, `one plan must be the default, ${defaults.length} are`);
  },
};

/** Compares plan names, ignoring case. */
export const sameName = (a: string, b: string): boolean => a.toLowerCase() === b.toLowerCase();

const LIMITS = defineSchema<HttpLimits>({
  name: "bounds",
  computed: {},
  rows: {
    connections: row(atLeastOne, 8192, "Maximum concurrent HTTP connections."),
    answer_timeout: row(
      timeKind("answer_timeout"),
      60_000,
      "Timeout from a request's headers until the client has read the response.",
    ),
    body: row(
      atLeastOne,
      1_048_576,
      "Maximum size of a request body; all incomplete bodies together may use 32 times this.",
    ),
    http_headers: row(atLeastOne, 16_384, "Maximum size of a request's headers."),
    http_header_timeout: row(
      timeKind("http_header_timeout"),
      DEFAULT_ADVANCED_LIMITS.httpHeaderTimeout,
      "Timeout of a TLS handshake and of the headers; a whole request gets three times as long.",
    ),
    http_idle_timeout: row(
      timeKind("http_idle_timeout"),
      DEFAULT_ADVANCED_LIMITS.httpIdleTimeout,
      "Idle timeout between two requests.",
    ),
    http_open_requests: row(
      atLeastOne,
      DEFAULT_ADVANCED_LIMITS.httpOpenRequests,
      "Maximum total size of large unfinished requests.",
    ),
    http_requests_ahead: row(
      atLeastOne,
      DEFAULT_ADVANCED_LIMITS.httpRequestsAhead,
      "Maximum pipelined requests on one connection.",
    ),
    tls_records: row(
      atLeastOne,
      DEFAULT_ADVANCED_LIMITS.tlsRecords,
      "Maximum TLS key updates per second from one peer.",
    ),
  },
});

export const DEFAULT_HTTP_LIMITS: HttpLimits = defaultsOf(LIMITS);

/** It names no package: the name `frond` on npm does not belong to this project. */
const INSTALL_HINT = "To get the frond command, ask the operator of this service.";

const SERVICE = defineSchema<ServiceOptions>({
  name: "service",
  computed: {},
  rows: {
    listen: row(listen, { host: "127.0.0.1", port: 9090 }, "Where the account service listens."),
    public_url: row(httpUrl, null, "The URL at which users reach the account service."),
    install_hint: row(text, INSTALL_HINT, "Tells users how to get the `frond` command."),
    store: row(text, "store", "The folder of accounts, journal and usage."),
    new_accounts: row(block(NEW_ACCOUNTS), defaultsOf(NEW_ACCOUNTS), "Limits of new accounts."),
    mail: row(block(MAIL), defaultsOf(MAIL), "How mails are sent."),
    hook: row(httpUrl, null, "A URL that must approve each change of plan."),
    trusted_proxies: row(
      textList("trusted_proxies"),
      [],
      "Proxies whose `X-Forwarded-For` is trusted.",
    ),
    no_tls: row(flag, false, "Serve plain HTTP even if the hub has certificates."),
    bounds: row(block(LIMITS), DEFAULT_HTTP_LIMITS, "Limits of the HTTP server."),
    plans: row(plans, DEFAULT_PLANS, "The plans that accounts can choose."),
  },
});

/** Reads the block during `loadConfig`, and keeps the result in `options`. */
export class ServiceBlock implements GuestBlock {
  readonly name = "service";
  options: ServiceOptions = defaultsOf(SERVICE);

  read(node: ConfigNode | null, reading: Reading): void {
    const draft = defaultsOf(SERVICE);
    reading.isOurs = true;
    if (node !== null) readInto(SERVICE, draft, node, reading);
    reading.isOurs = false;
    this.options = draft;
  }
}

/** The plans of a file that holds `plans [ … ]` and nothing else. Throws a `ConfigError`. */
export function readPlans(host: ConfigHost, file: string): readonly Plan[] {
  let found: readonly Plan[] | undefined;
  loadConfig(host, file, {
    name: "plans",
    read(node, reading) {
      reading.isOurs = true;
      if (node === null) reading.errors.push(problemAt(null, `${file} holds no plans`));
      else found = plans.read(node, reading, "plans");
    },
  });
  return found ?? DEFAULT_PLANS;
}
