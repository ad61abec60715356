/**
 * Latency tracking for exported services: samples requests, and publishes a metric in the exporting
 * account when the reply arrives or the request fails.
 */
import {
  latin1,
  nuidOf,
  trimBlanks,
  type Latin1,
  utf8Bytes,
  utf8ToLatin1,
} from "../bytes/ascii.ts";
import { rfc3339 } from "../bytes/time.ts";
import type { Millis } from "../contract/contract.ts";
import type { SharingHost } from "./host.ts";
import { KIND_LEAF } from "../model/link/kinds.ts";
import type { Link } from "../model/link/link.ts";
import { IMPORTED_AS_STREAM, IMPORTED_NOT, type Message } from "../model/message.ts";
import type { ServerMessage } from "../model/server-message.ts";
import type { Account } from "../model/account/account.ts";
import type { LatencySpec } from "../model/account/exports.ts";
import { clientInfoJson, type InfoDetail } from "./request-info.ts";

const TYPE = "io.nats.server.metric.v1.service_latency";

/** The estimated size of a measurement without its strings. */
const MEASUREMENT_BYTES = 200;

interface Outcome {
  readonly status: number;
  readonly description: string;
}

const OK: Outcome = { status: 200, description: "" };
const BAD_REQUEST: Outcome = { status: 400, description: "Bad Request" };
const REQUEST_TIMEOUT: Outcome = { status: 408, description: "Request Timeout" };
const UNAVAILABLE: Outcome = { status: 503, description: "Service Unavailable" };
const SERVICE_TIMEOUT: Outcome = { status: 504, description: "Service Timeout" };

/** What one server knows about an answer. */
export interface ResponderReport {
  /** The link that has answered, as JSON; "" for the server itself. */
  readonly responder: string;
  /** The time until the answer, without `rtt`. */
  readonly service: Millis;
  readonly rtt: Millis;
}

const NO_ANSWER: ResponderReport = { responder: "", service: 0, rtt: 0 };

/** Describes an answer that arrives now, to a request that was delivered at `asked`. */
export function reportOf(engine: SharingHost, link: Link | null, asked: Millis): ResponderReport {
  const full = { through: "", full: true, server: true };
  const responder = link === null ? "" : clientInfoJson(engine, link, full);
  const rtt = link?.rtt ?? 0;
  return { responder, service: Math.max(0, engine.now - asked - rtt), rtt };
}

/** One request that is measured. It has one metric, also if a stream of answers follows. */
export class Measurement {
  /** The report of the responder's server, if that is another one. */
  report: ResponderReport | null = null;
  #answer = NO_ANSWER;
  readonly #exporter: Account;
  readonly #subject: Latin1;
  readonly #requestor: string;
  readonly #requestorRtt: Millis;
  readonly #at: Millis;
  /** The tracing headers that caused the sampling, as JSON; "" if none. */
  readonly #header: string;

  constructor(
    engine: SharingHost,
    spec: LatencySpec,
    exporter: Account,
    by: { readonly link: Link | null; readonly detail: InfoDetail; readonly header: string },
  ) {
    this.#exporter = exporter;
    this.#subject = utf8ToLatin1(spec.subject);
    this.#requestor = by.link === null ? "" : clientInfoJson(engine, by.link, by.detail);
    this.#requestorRtt = by.link?.rtt ?? 0;
    this.#at = engine.now;
    this.#header = by.header;
  }

  /** The estimated memory retained until the reply arrives. */
  get weight(): number {
    const texts = this.#requestor.length + this.#header.length + this.#answer.responder.length;
    return MEASUREMENT_BYTES + texts;
  }

  /** Records an answer. Returns true for the first one, after which `complete` must be called. */
  answered(engine: SharingHost, responder: Link | null): boolean {
    if (this.#answer !== NO_ANSWER) return false;
    this.#answer = reportOf(engine, responder, this.#at);
    // A local responder was faster than the one that another server has reported.
    if (responder?.kind.isServer !== true) this.report = null;
    return true;
  }

  complete(engine: SharingHost): void {
    this.#publish(engine, OK);
  }

  /**
   * Reports a request without a reply subject. The metric is not sent back over the request's leaf
   * link: it has no reply either, so two services could trigger each other forever.
   */
  badRequest(engine: SharingHost, from: Link | null): void {
    this.#publish(engine, BAD_REQUEST, from?.kind === KIND_LEAF ? from : null);
  }

  /** The requester went away. */
  abandoned(engine: SharingHost): void {
    this.#publish(engine, REQUEST_TIMEOUT);
  }

  unavailable(engine: SharingHost): void {
    this.#publish(engine, UNAVAILABLE);
  }

  expired(engine: SharingHost): void {
    this.#publish(engine, SERVICE_TIMEOUT);
  }

  #publish(engine: SharingHost, outcome: Outcome, source: Link | null = null): void {
    if (this.#exporter.sublist.buckets(this.#subject).length === 0) return;
    const good = outcome === OK;
    const answer = this.#answer;
    if (!good && answer !== NO_ANSWER) return;
    const { responder, service, rtt } = good ? (this.report ?? answer) : answer;
    const system = Math.max(0, answer.service - service - rtt);
    const total = good ? this.#requestorRtt + answer.rtt + answer.service : 0;
    const parts = [
      `"type":"${TYPE}"`,
      `"id":"${nuidOf(engine.world.randomBytes(22))}"`,
      `"timestamp":"${rfc3339(engine.world.date(engine.now))}"`,
      `"status":${outcome.status}`,
    ];
    if (!good) parts.push(`"description":"${outcome.description}"`);
    if (this.#requestor !== "") parts.push(`"requestor":${this.#requestor}`);
    if (responder !== "") parts.push(`"responder":${responder}`);
    if (this.#header !== "") parts.push(`"header":${this.#header}`);
    parts.push(`"start":"${rfc3339(engine.world.date(this.#at - this.#requestorRtt))}"`);
    parts.push(
      `"service":${nanos(service)}`,
      `"system":${nanos(system)}`,
      `"total":${nanos(total)}`,
    );
    const message: ServerMessage = {
      account: this.#exporter,
      subject: this.#subject,
      reply: "",
      header: null,
      payload: utf8Bytes(`{${parts.join(",")}}`),
      source,
      queues: null,
      imported: source === null ? IMPORTED_NOT : IMPORTED_AS_STREAM,
      isMetric: true,
    };
    engine.router.queue.add(message);
  }
}

export function nanos(duration: Millis): number {
  return Math.round(duration * 1e6);
}

/**
 * Returns null if the request is not sampled. Otherwise returns its tracing headers as JSON, or "".
 */
export function sampled(engine: SharingHost, spec: LatencySpec, m: Message): string | null {
  if (spec.sampling === "headers") return tracingHeaders(m, engine.options.bounds.tracedHeaders);
  if (spec.sampling >= 100) return "";
  return engine.world.random() * 100 < spec.sampling ? "" : null;
}

/** None of the headers below has a longer name. */
const MAX_NAME = 64;

/**
 * The Jaeger, Zipkin or W3C headers as JSON if they mark the request as sampled; otherwise null.
 */
function tracingHeaders(m: Message, limit: number): string | null {
  if (m.headerEnd === 0) return null;
  const text = latin1(m.bytes, m.payloadStart, m.payloadStart + m.headerLength);
  const headers = new Map<string, string>();
  for (const line of text.split("\r\n", limit + 1).slice(1)) {
    const colon = line.indexOf(":");
    if (colon > 0 && colon < MAX_NAME)
      headers.set(
        canonical(trimBlanks(line.slice(0, colon) as Latin1)),
        trimBlanks(line.slice(colon + 1) as Latin1),
      );
  }
  const pick = (...names: readonly string[]): string => {
    const found = names.flatMap((name) => {
      const value = headers.get(name);
      return value === undefined ? [] : [`${JSON.stringify(name)}:${JSON.stringify([value])}`];
    });
    return `{${found.join(",")}}`;
  };
  const uber = headers.get("Uber-Trace-Id");
  if (uber !== undefined) {
    const flags = uber.split(":")[3] ?? "";
    if (uber.split(":").length !== 4 || flags === "" || flags.length > 2) return null;
    return Number.parseInt(flags, 16) % 2 === 1 ? pick("Uber-Trace-Id") : null;
  }
  const b3 = headers.get("B3");
  if (b3 !== undefined) {
    const parts = b3.split("-");
    const state = parts.length === 1 ? parts[0] : parts[2];
    return state !== undefined && /^[1d]$/.test(state) ? pick("B3") : null;
  }
  const zipkin = headers.get("X-B3-Sampled");
  if (zipkin === "0") return null;
  if (zipkin === "1" || headers.has("X-B3-Traceid")) {
    return pick("X-B3-Sampled", "X-B3-Traceid", "X-B3-Parentspanid", "X-B3-Spanid");
  }
  const parent = headers.get("Traceparent");
  if (parent === undefined) return null;
  const flags = parent.split("-")[3] ?? "";
  return flags.length === 2 && Number.parseInt(flags, 16) % 2 === 1
    ? pick("Traceparent", "Tracestate")
    : null;
}

/** `x-b3-sampled` -> `X-B3-Sampled`, as Go's header keys. */
function canonical(name: string): string {
  return name
    .split("-")
    .map((part) => part.charAt(0).toUpperCase() + part.slice(1).toLowerCase())
    .join("-");
}
