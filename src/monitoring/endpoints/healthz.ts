/** `/healthz` reports whether the server is ready and, on request, whether its links are up. */
import { quoteText } from "../../core/index.ts";
import { type JsonObject, omit } from "../json.ts";
import {
  type JetStreamHealthOptions,
  type JetStreamProblem,
  jetStreamProblems,
} from "./jetstream-health.ts";
import { isDown, remoteAddress } from "./linkz.ts";
import { membersFault } from "../members.ts";
import { type Query, queryBool, queryInt, queryText } from "../query.ts";
import { spoolFault, type SpoolView } from "../spools.ts";
import { outageError } from "../link-errors.ts";
import type { MonitorState, RemoteView } from "../state.ts";

export interface HealthzOptions extends JetStreamHealthOptions {
  readonly details?: boolean;
  /** Fail if any remote that is not disabled is disconnected. */
  readonly leafRemotesConnected?: boolean;
  /** Fail if no trusted operator is valid at present. */
  readonly operatorsValid?: boolean;
  /** Fail if a `required` remote is down, or a spool is opening, full or unwritable. Frond only. */
  readonly links?: boolean;
  /** Fail if the cluster has fewer servers than this. Frond only. */
  readonly members?: number;
}

export interface Health {
  readonly code: number;
  /** `ok`, `unavailable` or `error`. */
  readonly status: string;
  readonly problems: readonly HealthProblem[];
  /** Whether to list all problems under `errors`, instead of a single `error` text. */
  readonly details: boolean;
}

interface HealthProblem {
  readonly type: "BAD_REQUEST" | "CONNECTION" | "LINK" | JetStreamProblem["type"];
  readonly account: string;
  readonly stream?: string;
  readonly consumer?: string;
  readonly error: string;
}

const JS_OPTIONS = ["js-enabled", "js-enabled-only", "js-server-only", "js-meta-only"];

export function healthzOptions(query: Query): HealthzOptions {
  const [deprecated, enabledOnly, jsServerOnly = false] = JS_OPTIONS.map((name) =>
    queryBool(query, name),
  );
  return {
    jsEnabledOnly: deprecated === true || enabledOnly === true,
    jsServerOnly,
    account: queryText(query, "account"),
    stream: queryText(query, "stream"),
    consumer: queryText(query, "consumer"),
    details: queryBool(query, "details"),
    leafRemotesConnected: queryBool(query, "leaf-remotes-connected"),
    operatorsValid: queryBool(query, "operators-valid"),
    links: queryBool(query, "links"),
    members: queryInt(query, "members"),
  };
}

export function healthz(state: MonitorState, options: HealthzOptions = {}): Health {
  const details = options.details === true;
  const { account = "", stream = "", consumer = "" } = options;
  if (stream !== "" && account === "") {
    return failed(
      400,
      details,
      badRequest('"account" must not be empty when checking stream health'),
    );
  }
  if (consumer !== "" && stream === "") {
    return failed(
      400,
      details,
      badRequest('"stream" must not be empty when checking consumer health'),
    );
  }
  if (options.links === true && state.isOpeningSpools === true) {
    return failed(503, details, [
      { type: "LINK", account: "", error: "the spools are being opened" },
    ]);
  }
  const down = state.listeners.filter((listener) => !listener.up);
  if (down.length > 0) {
    const names = down.map(({ name, error }) => (error === "" ? name : `${name}(${error})`));
    const error = `failed to be ready for connections after 1ms: ${names.join(", ")}`;
    return failed(500, details, [{ type: "CONNECTION", account: "", error }]);
  }
  // A restart does not help a front, so the liveness probe that ignores streams ignores this too.
  const cutOff = options.jsEnabledOnly === true ? null : state.front?.fault;
  if (cutOff) return failed(503, details, [{ type: "CONNECTION", account: "", error: cutOff }]);
  const lapse = options.operatorsValid === true ? state.operatorLapse?.() : null;
  if (lapse) return failed(503, details, [{ type: "CONNECTION", account: "", error: lapse }]);
  const absent = state.remotes.filter((one) => isDown(state, one));
  const disconnected = options.leafRemotesConnected === true ? absent : [];
  if (disconnected.length > 0) {
    const problems = disconnected
      .map(notConnected)
      .toSorted((a, b) => (a.error < b.error ? -1 : Number(a.error > b.error)));
    return failed(503, details, details ? problems : problems.slice(0, 1));
  }
  const missing = options.links === true ? absent.filter((one) => one.required) : [];
  const spools = options.links === true ? state.spools.flatMap(spoolProblems) : [];
  const ofLinks = [...missing.map(linkProblem), ...spools];
  if (ofLinks.length > 0) return failed(503, details, ofLinks);
  const missingMembers = membersFault(state, options.members ?? 0);
  if (missingMembers !== null) {
    return failed(503, details, [{ type: "CONNECTION", account: "", error: missingMembers }]);
  }
  const stored = jetStreamProblems(state, options);
  const [first] = stored;
  if (first !== undefined) return failed(first.code, details, details ? stored : [first]);
  return { code: 200, status: "ok", problems: [], details };
}

/** The response body. The system service also includes `status_code`. */
export function healthJson(health: Health, withCode: boolean): JsonObject {
  const { problems, details } = health;
  return {
    status: health.status,
    status_code: withCode ? health.code : undefined,
    error: details ? undefined : omit(problems.map((problem) => problem.error).join("; ")),
    errors: details ? omit(problems.map(problemJson)) : undefined,
  };
}

function problemJson({ type, account, stream, consumer, error }: HealthProblem): JsonObject {
  return { type, account: omit(account), stream, consumer, error };
}

/** The warning to log for a failed check, or null. */
export function healthWarning(health: Health): string | null {
  const { problems } = health;
  const first = problems[0];
  if (first === undefined) return null;
  return problems.length === 1
    ? `Healthcheck failed: "${first.error}"`
    : `Healthcheck failed: ${problems.length} errors`;
}

function failed(code: number, details: boolean, problems: readonly HealthProblem[]): Health {
  const isUnavailable = code === 503 || code === 404;
  return { code, status: isUnavailable && !details ? "unavailable" : "error", problems, details };
}

function badRequest(error: string): HealthProblem[] {
  return [{ type: "BAD_REQUEST", account: "", error }];
}

function notConnected({ account, configuredUrls }: RemoteView): HealthProblem {
  const urls = configuredUrls.map(quoteText).join(" ");
  const error = `leafnode remote for account ${quoteText(account)} (urls=[${urls}]) is not connected`;
  return { type: "CONNECTION", account: "", error };
}

function spoolProblems(spool: SpoolView): HealthProblem[] {
  const error = spoolFault(spool);
  return error === null ? [] : [{ type: "LINK", account: spool.account, error }];
}

function linkProblem(remote: RemoteView): HealthProblem {
  const error = outageError(remote);
  const why = error && `: ${error}`;
  const state = remote.state === "up" ? "silent: the hub does not answer" : remote.state + why;
  return {
    type: "LINK",
    account: remote.account,
    error: `leafnode remote "${remoteAddress(remote)}" (account ${remote.account}) is ${state}`,
  };
}
