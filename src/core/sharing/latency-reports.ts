/**
 * Exchanges the responder's half of a latency measurement with other servers. The reply subject of
 * a measured request ends in `.<hash of the requester's server>.T`. The responder's server sends
 * its report to `$SYS.LATENCY.M2.<hash>` in the system account.
 */
import { latin1, latin1ToUtf8, utf8Bytes } from "../bytes/ascii.ts";
import { any, int64, readStruct, string, struct } from "../bytes/json-struct.ts";
import { rfc3339 } from "../bytes/time.ts";
import type { Millis } from "../contract/contract.ts";
import type { Account, LatencyObserver } from "../model/account/account.ts";
import { type Link, requesterOf } from "../model/link/link.ts";
import { type Message, replyOf, subjectOf } from "../model/message.ts";
import { TrackedReplies } from "../model/requests/tracked-replies.ts";
import { accountHash } from "../subject/account-hash.ts";
import { permittedAs } from "../subject/gateway-reply.ts";
import { reportSubject, sendsReports } from "./awaited-reports.ts";
import type { SharingHost } from "./host.ts";
import { nanos, reportOf } from "./latency.ts";
import { Responses } from "./responses.ts";

const [DOT, UPPER_T] = [46, 84];
const MEASURED_REPLY = /^_R_\.\w{6}\.\w{6}\.\w{8}\.T$/;
/** A report holds at most a user JWT. Larger ones are ignored unread. */
const MAX_REPORT_BYTES = 64 * 1024;
const MAX_REPORT_DEPTH = 8;
const REPORT = struct("report", {
  account: string,
  req_id: string,
  m2: struct("latency", { responder: any, service: int64, total: int64 }),
});

/** The system accounts that have the subscription for reports. */
const subscribed = new WeakSet<Account>();

/** Starts or stops the exchange for an account whose exports have changed. */
export function exchangeLatencyReports(engine: SharingHost, account: Account): void {
  const { systemAccount, serverName } = engine.options;
  const measured = account.exports.filter(({ latency }) => latency !== null);
  account.latency = null;
  if (measured.length === 0 || systemAccount === "") return;
  const system = engine.accounts.of(systemAccount);
  const lifetime = measured.reduce((longest, { threshold }) => Math.max(longest, threshold), 0);
  account.latency = new Reporter(engine, account, system, lifetime);
  if (subscribed.has(system)) return;
  subscribed.add(system);
  engine.internal.receive(system, reportSubject(accountHash(serverName)), {
    receive(source, m) {
      if (source?.kind.isServer === true && m.size <= MAX_REPORT_BYTES) receiveReport(engine, m);
      return 1;
    },
  });
}

function receiveReport(engine: SharingHost, m: Message): void {
  const text = latin1(m.bytes, m.payloadStart + m.headerLength, m.payloadStart + m.size);
  const read = readStruct(latin1ToUtf8(text), REPORT, MAX_REPORT_DEPTH);
  if (!read.ok) return;
  const { account = "", req_id: reply = "", m2 = {} } = read.value;
  const { responder, service = 0, total = 0 } = m2;
  const responses = engine.accounts.get(account)?.responses;
  if (!(responses instanceof Responses) || typeof responder !== "object" || responder === null)
    return;
  responses.reported(reply, {
    responder: JSON.stringify(responder),
    service: Math.max(0, service / 1e6),
    rtt: Math.max(0, (total - service) / 1e6),
  });
}

/** Times the measured requests that other servers send to an account, and reports their answers. */
class Reporter implements LatencyObserver {
  readonly #engine: SharingHost;
  readonly #account: Account;
  readonly #system: Account;
  readonly #lifetime: Millis;
  readonly #requests: TrackedReplies;

  constructor(engine: SharingHost, account: Account, system: Account, lifetime: Millis) {
    this.#engine = engine;
    this.#account = account;
    this.#system = system;
    this.#lifetime = lifetime;
    this.#requests = new TrackedReplies(account.caches);
  }

  /** HOT PATH in an account with a measured export. */
  observe(link: Link, m: Message): void {
    if (endsInMark(m.bytes, m.subjectEnd)) this.#answered(link, m);
    if (m.replyEnd === 0 || !link.kind.isServer || !endsInMark(m.bytes, m.replyEnd)) return;
    const reply = permittedAs(replyOf(m));
    if (MEASURED_REPLY.test(reply))
      this.#requests.add(reply, requesterOf(link), this.#engine.now, this.#lifetime);
  }

  #answered(link: Link, m: Message): void {
    const engine = this.#engine;
    const reply = permittedAs(subjectOf(m));
    const request = this.#requests.get(reply);
    if (request === undefined) return;
    this.#requests.delete(reply);
    // The server that is nearest to the responder reports.
    if (sendsReports(engine, link)) return;
    const { responder, service, rtt } = reportOf(engine, link, request.at);
    const start = rfc3339(engine.world.date(request.at));
    const times = `"service":${nanos(service)},"system":0,"total":${nanos(service + rtt)}`;
    const half = `{"status":200,"responder":${responder},"start":"${start}",${times}}`;
    const account = JSON.stringify(this.#account.name);
    engine.router.queue.add({
      account: this.#system,
      subject: reportSubject(reply.split(".")[3] ?? ""),
      reply: "",
      header: null,
      payload: utf8Bytes(`{"account":${account},"req_id":"${reply}","m2":${half}}`),
      source: null,
      queues: null,
      isMetric: true,
    });
  }
}

function endsInMark(bytes: Uint8Array, end: number): boolean {
  return bytes[end - 1] === UPPER_T && bytes[end - 2] === DOT;
}
