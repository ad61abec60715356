/**
 * The table of monitoring endpoints. It turns a request into a status, headers and body, and leaves
 * the transport to the HTTP server.
 */
import { PROMETHEUS_CONTENT_TYPE } from "../core/bytes/prometheus.ts";
import { atOnce, type Task } from "../core/index.ts";
import { accountz, accountzOptions, accstatz, accstatzOptions } from "./endpoints/accountz.ts";
import { fleetz, fleetzOptions } from "./endpoints/fleetz.ts";
import { gatewayz, gatewayzOptions } from "./endpoints/gatewayz.ts";
import { jsz, jszOptions } from "./endpoints/jsz.ts";
import { connz, connzOptions } from "./endpoints/connz.ts";
import { explainOptions, explainz } from "./endpoints/explainz.ts";
import { healthJson, healthWarning, healthz, healthzOptions } from "./endpoints/healthz.ts";
import { indexPage } from "./endpoints/index-page.ts";
import { encodeJson, jsonPieces, type JsonObject } from "./json.ts";
import { leafz, leafzOptions } from "./endpoints/leafz.ts";
import { linkz, linkzOptions } from "./endpoints/linkz.ts";
import { metrics } from "./metrics/metrics.ts";
import { MonitorError, type Query, queryBool, queryText } from "./query.ts";
import { debugVars, ipqueuesz, raftz, stacksz } from "./endpoints/runtime.ts";
import { routez, routezOptions } from "./endpoints/routez.ts";
import type { MonitorState } from "./state.ts";
import { subsz, subszOptions } from "./endpoints/subsz.ts";
import { varz } from "./endpoints/varz.ts";

export interface MonitorReply {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  /** The body in chunks that are each quick to produce, so that other work can run in between. */
  readonly body: Iterable<string>;
  /** A line for the log, or null. */
  readonly warning: string | null;
}

interface Endpoint {
  /** The endpoint's key in `http_req_stats`, or null if its requests are not counted. */
  readonly counted: string | null;
  /** Only Frond has this endpoint, so no tool expects a page of another origin to read it. */
  readonly isOwn?: true;
  answer(state: MonitorState, query: Query): Task<MonitorReply>;
}

const OWN_JSON_HEADERS = { "Content-Type": "application/json" };
const JSON_HEADERS = { "Access-Control-Allow-Origin": "*", ...OWN_JSON_HEADERS };
const JSON_REPLY = { status: 200, headers: JSON_HEADERS, warning: null };
/** Error texts can echo the request, so browsers must not render them as HTML. */
const ERROR_HEADERS = {
  "Content-Type": "text/plain; charset=utf-8",
  "X-Content-Type-Options": "nosniff",
};

const SUBSZ = json("/subsz", (state, query) => subsz(state, subszOptions(query)));

/** The endpoints by path, without the base path. */
const ENDPOINTS: Readonly<Record<string, Endpoint>> = {
  "/": { counted: "/", answer: (state) => atOnce(() => index(state)) },
  "/varz": json("/varz", (state) => varz(state)),
  "/connz": json("/connz", (state, query) => connz(state, connzOptions(query))),
  "/routez": json("/routez", (state, query) => routez(state, routezOptions(query))),
  "/gatewayz": json("/gatewayz", (state, query) => gatewayz(state, gatewayzOptions(query))),
  "/leafz": json("/leafz", (state, query) => leafz(state, leafzOptions(query))),
  "/explainz": ownJson("/explainz", (state, query) => explainz(state, explainOptions(query))),
  "/linkz": ownJson("/linkz", (state, query) => linkz(state, linkzOptions(query))),
  "/fleetz": ownJson("/fleetz", (state, query) => fleetz(state, fleetzOptions(query))),
  "/metrics": {
    counted: "/metrics",
    *answer(state, query) {
      const headers = { "Content-Type": PROMETHEUS_CONTENT_TYPE };
      return { status: 200, headers, body: yield* metrics(state, query), warning: null };
    },
  },
  "/subsz": SUBSZ,
  "/subscriptionsz": SUBSZ,
  "/accountz": json("/accountz", (state, query) => accountz(state, accountzOptions(query))),
  "/accstatz": json("/accstatz", (state, query) => accstatz(state, accstatzOptions(query))),
  "/jsz": json("/jsz", (state, query) => jsz(state, jszOptions(query))),
  "/healthz": {
    counted: "/healthz",
    answer: (state, query) => atOnce(() => health(state, query)),
  },
  "/ipqueuesz": json(
    null,
    (state, query) =>
      atOnce(() => ipqueuesz(state, queryBool(query, "all"), query.get("queues") ?? "")),
    3,
  ),
  "/raftz": json(null, () => atOnce(raftz), 3),
  "/stacksz": {
    counted: null,
    *answer(state) {
      return { ...JSON_REPLY, body: [yield* stacksz(state)] };
    },
  },
  "/debug/vars": {
    counted: null,
    answer: (state) =>
      atOnce(() => ({
        status: 200,
        headers: { "Content-Type": "application/json; charset=utf-8" },
        body: [`${encodeJson(debugVars(state), 1)}\n`],
        warning: null,
      })),
  },
};

export const ENDPOINT_PATHS: readonly string[] = Object.keys(ENDPOINTS);

/** The endpoints that show the roster, which in a cluster must first ask the other members. */
export const ROSTER_PATHS: readonly string[] = ["/linkz", "/fleetz", "/metrics"];

/** Answers one request. `path` follows the base path: `/varz`, or `/` for the index. */
export function* answer(state: MonitorState, path: string, query: Query): Task<MonitorReply> {
  const endpoint = endpointOf(path);
  if (endpoint === undefined) return refusal(404, "404 page not found\n");
  try {
    return yield* endpoint.answer(state, query);
  } catch (error) {
    if (!(error instanceof MonitorError)) throw error;
    return refusal(error.status, error.message);
  }
}

function refusal(status: number, text: string): MonitorReply {
  return { status, headers: ERROR_HEADERS, body: [text], warning: null };
}

export const isOwnEndpoint = (path: string): boolean => endpointOf(path)?.isOwn === true;

/** Counts a request for `http_req_stats`. */
export function countRequest(requests: Map<string, number>, path: string): void {
  const counted = endpointOf(path)?.counted ?? null;
  if (counted !== null) requests.set(counted, (requests.get(counted) ?? 0) + 1);
}

function endpointOf(path: string): Endpoint | undefined {
  return Object.hasOwn(ENDPOINTS, path) ? ENDPOINTS[path] : undefined;
}

/** Normalizes `http_base_path`: `nats` becomes `/nats`, `/a//b/` becomes `/a/b`, `/` becomes "". */
export function normalBasePath(basePath: string): string {
  const parts: string[] = [];
  for (const part of basePath.split("/")) {
    if (part === "..") parts.pop();
    else if (part !== "" && part !== ".") parts.push(part);
  }
  return parts.map((part) => `/${part}`).join("");
}

function json(
  counted: string | null,
  snapshot: (state: MonitorState, query: Query) => Task<JsonObject>,
  indent = 2,
  headers: MonitorReply["headers"] = JSON_HEADERS,
): Endpoint {
  return {
    counted,
    *answer(state, query) {
      return { ...JSON_REPLY, headers, body: jsonPieces(yield* snapshot(state, query), indent) };
    },
  };
}

function ownJson(
  counted: string,
  snapshot: (state: MonitorState, query: Query) => Task<JsonObject>,
): Endpoint {
  return { ...json(counted, snapshot, 2, OWN_JSON_HEADERS), isOwn: true };
}

function index(state: MonitorState): MonitorReply {
  const { version, serverName } = state.engine.options;
  // Links are relative to the index page, whose URL has no trailing slash.
  const base = normalBasePath(state.http.basePath).split("/").at(-1) ?? "";
  return {
    status: 200,
    headers: { "Content-Type": "text/html; charset=utf-8" },
    body: [indexPage(version, serverName, base === "" ? "." : `./${base}`)],
    warning: null,
  };
}

function health(state: MonitorState, query: Query): MonitorReply {
  const result = healthz(state, healthzOptions(query));
  const deprecated =
    queryText(query, "js-enabled") === ""
      ? null
      : "Healthcheck: js-enabled deprecated, use js-enabled-only instead";
  return {
    status: result.code,
    headers: JSON_HEADERS,
    body: jsonPieces(healthJson(result, false), 0),
    warning: healthWarning(result) ?? deprecated,
  };
}
