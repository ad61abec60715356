/** One scrape of `/metrics`: its options, its output, and typed access to the endpoints' JSON. */
import {
  isMetricName,
  labelSet,
  type Metric,
  type MetricType,
  MetricsWriter,
} from "../../core/bytes/prometheus.ts";
import { type Link, quoteText } from "../../core/index.ts";
import type { Json, JsonObject } from "../json.ts";
import { MonitorError, type Query, queryBool, queryText } from "../query.ts";
import type { MonitorState } from "../state.ts";

export type Labels = Readonly<Record<string, string | number>>;
/** Values by the last part of their metric's name. Null means unknown. */
export type Values = Readonly<Record<string, number | boolean | null>>;

/** The values of `?jsz=`, from the least to the most detail. */
const JSZ_DETAILS = ["server", "accounts", "streams", "consumers", "all"];
/** The values of `?leafz=`. */
const LEAFZ_DETAILS = ["none", "names", "all"];
const MAX_PREFIX = 64;

export class Scrape {
  readonly state: MonitorState;
  readonly out = new MetricsWriter();
  /** The value of the `server_id` label. */
  readonly serverId: string;
  /** The label set that all `frond_*` metrics extend. The server's ID changes at every start. */
  readonly serverNameLabel: string;
  /** Whether to report every connection separately. */
  readonly hasConnections: boolean;
  readonly jsz: { accounts: boolean; streams: boolean; consumers: boolean };
  /** Whether to report every leaf link separately. */
  readonly hasLeaves: boolean;
  readonly #hasLeafAddresses: boolean;
  readonly #serverIdLabel: string;
  readonly #prefix: string;
  /** The metrics by group and key, so that a sample allocates no name. */
  readonly #groups = new Map<string, Map<string, Metric>>();

  /** The query parameters are named after the flags of `prometheus-nats-exporter`. */
  constructor(state: MonitorState, query: Query) {
    const { serverId, serverName } = state.engine.options;
    this.state = state;
    this.serverId = queryBool(query, "use_internal_server_name") ? serverName : serverId;
    this.#serverIdLabel = labelSet({ server_id: this.serverId });
    this.serverNameLabel = labelSet({ server_name: serverName });
    this.hasConnections = queryBool(query, "connz_detailed");
    this.#prefix = queryText(query, "prefix");
    if (this.#prefix !== "" && (this.#prefix.length > MAX_PREFIX || !isMetricName(this.#prefix))) {
      const rule = `up to ${MAX_PREFIX} letters, digits and underscores, and no digit first`;
      throw new MonitorError(400, `prefix must have ${rule}: ${quoteText(this.#prefix)}`);
    }
    const leafz = detailOf(query, "leafz", LEAFZ_DETAILS);
    this.hasLeaves = leafz >= 1;
    this.#hasLeafAddresses = leafz >= 2;
    const detail = detailOf(query, "jsz", JSZ_DETAILS);
    this.jsz = { accounts: detail >= 1, streams: detail >= 2, consumers: detail >= 3 };
  }

  /** The label set of an exporter metric, which always has `server_id`. */
  labels(labels: Labels = {}): string {
    return labelSet(labels, this.#serverIdLabel);
  }

  /** The labels of a leaf link's address. They make new series at each reconnect. */
  addressOf({ host, port }: Link): Labels {
    return this.#hasLeafAddresses ? { ip: host, port } : {};
  }

  /** Adds exporter metrics named `<group>_<key>`. `?prefix=` replaces the group's first word. */
  add(group: string, labels: string, values: Values, type: MetricType = "gauge"): void {
    let metrics = this.#groups.get(group);
    if (metrics === undefined) this.#groups.set(group, (metrics = new Map()));
    for (const key in values) {
      let metric = metrics.get(key);
      if (metric === undefined) {
        const start = this.#prefix === "" ? group : this.#prefix + group.slice(group.indexOf("_"));
        metrics.set(
          key,
          (metric = this.out.metric(
            `${start}_${key}`,
            type,
            `${key}, as the NATS exporter reports it.`,
          )),
        );
      }
      metric.add(labels, values[key] ?? null);
    }
  }
}

/** The index of a parameter's value in `choices`. The default is the last one. */
function detailOf(query: Query, name: string, choices: readonly string[]): number {
  const text = queryText(query, name) || "all";
  const detail = choices.indexOf(text.toLowerCase());
  if (detail >= 0) return detail;
  throw new MonitorError(400, `${name} must be one of ${choices.join(", ")}: ${quoteText(text)}`);
}

export function isObject(value: Json | undefined): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

export function objectIn(parent: JsonObject, name: string): JsonObject {
  const value = parent[name];
  return isObject(value) ? value : {};
}

export function objectsIn(parent: JsonObject, name: string): readonly JsonObject[] {
  const value = parent[name];
  return Array.isArray(value) ? (value as readonly JsonObject[]) : [];
}

/** A member that is left out counts as 0, as it does for the exporter. */
export function numberIn(parent: JsonObject, name: string): number {
  const value = parent[name];
  return typeof value === "number" || typeof value === "boolean" ? Number(value) : 0;
}

export function textIn(parent: JsonObject, name: string): string {
  const value = parent[name];
  return typeof value === "string" ? value : "";
}
