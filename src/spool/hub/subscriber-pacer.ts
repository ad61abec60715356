/**
 * HOT PATH. Keeps a spool from overrunning plain subscribers at a nats-server hub. That server
 * never slows down a leaf link: it buffers for a slow subscriber, and then closes its connection.
 *
 * The pacer estimates the largest such buffer from the bytes sent, and corrects the estimate with
 * the account's `CONNZ` service. Sending stops while the estimate is above a limit.
 */
import { json, type Latin1, latin1ToUtf8, type Millis } from "../../core/index.ts";
import type { LookupOwner } from "./stream-lookup.ts";

const CONNZ = "$SYS.REQ.ACCOUNT.PING.CONNZ";
/** The hub must be able to write this much within its `write_deadline`, 10 seconds by default. */
const MAX_PENDING = 4 * 1024 * 1024;
const ASK_ABOVE = MAX_PENDING / 2;
/** The bytes per millisecond that every subscriber is assumed to read. Slower traffic needs no requests. */
const MIN_RATE = 256;
const ASK_INTERVAL: Millis = 50;
const ASK_AFTER_BYTES = MAX_PENDING / 4;
const ANSWER_WAIT: Millis = 2000;
/** After a request without an answer, the spool runs unpaced for this time. */
const PAUSE_AFTER_SILENCE: Millis = 60_000;
/** A buffer that stays full this long is filled by other publishers, so waiting does not help. */
const MAX_STALL: Millis = 30_000;
const MAX_SERVERS = 256;

const CONNECTION = json.struct("ConnInfo", { pending_bytes: json.int });
const ANSWER = json.struct("ServerAPIResponse", {
  data: json.struct("Connz", { server_id: json.string, connections: json.listOf(CONNECTION) }),
});

/** One server's largest buffer, and the total bytes that were sent before the request. */
interface Report {
  readonly pending: number;
  readonly sent: number;
  readonly at: Millis;
}

export class SubscriberPacer {
  nextAt: Millis = Infinity;
  readonly #owner: LookupOwner;
  readonly #reports = new Map<string, Report>();
  #estimate = 0;
  #estimatedAt: Millis;
  #sent = 0;
  #sentAtRequest = 0;
  #askAt: Millis = 0;
  #isAsking = false;
  #fullSince: Millis = Infinity;
  #offUntil: Millis = 0;
  #hasWarned = false;

  constructor(owner: LookupOwner) {
    this.#owner = owner;
    this.#estimatedAt = owner.now;
  }

  get isFull(): boolean {
    return this.#estimate > MAX_PENDING;
  }

  sent(bytes: number): void {
    this.#sent += bytes;
    this.#estimate += bytes;
  }

  run(now: Millis): void {
    const read = now < this.#offUntil ? Infinity : (now - this.#estimatedAt) * MIN_RATE;
    const wasFull = this.isFull;
    this.#estimate = Math.max(0, this.#estimate - read);
    this.#estimatedAt = now;
    this.nextAt = wasFull ? now + ASK_INTERVAL : Infinity;
    if (this.#estimate <= ASK_ABOVE || this.#isAsking) return;
    if (now >= this.#askAt || this.#sent - this.#sentAtRequest > ASK_AFTER_BYTES) this.#ask(now);
  }

  #ask(now: Millis): void {
    const { link, requests, subjects } = this.#owner;
    if (!link.mayRequest(CONNZ)) return this.#pause(`the link may not request ${CONNZ}`);
    const sent = (this.#sentAtRequest = this.#sent);
    this.#askAt = now + ASK_INTERVAL;
    this.#isAsking = true;
    const body = { sort: "pending", limit: 1, filter_subject: coverOf(subjects) };
    requests.send(CONNZ, body, ANSWER, ({ data }) => {
      if (data?.server_id === undefined) return;
      const pending = data.connections?.[0]?.pending_bytes ?? 0;
      cancelTimeout();
      if (sent === this.#sentAtRequest) this.#isAsking = false;
      this.#report(data.server_id, { pending, sent, at: this.#owner.now });
    });
    const cancelTimeout = requests.timeout(ANSWER_WAIT, () =>
      this.#pause(`${CONNZ} does not answer`),
    );
  }

  #report(server: string, report: Report): void {
    const now = report.at;
    if (this.#reports.size < MAX_SERVERS) this.#reports.set(server, report);
    this.#estimate = 0;
    for (const [id, { pending, sent, at }] of this.#reports) {
      if (now - at > ANSWER_WAIT) this.#reports.delete(id);
      else this.#estimate = Math.max(this.#estimate, pending + this.#sent - sent);
    }
    this.#estimatedAt = now;
    this.#fullSince = this.isFull ? Math.min(this.#fullSince, now) : Infinity;
    if (now - this.#fullSince > MAX_STALL) this.#pause("a subscriber does not catch up");
  }

  #pause(why: string): void {
    const { link, now } = this.#owner;
    this.#isAsking = false;
    this.#estimate = 0;
    this.#fullSince = Infinity;
    this.#offUntil = now + PAUSE_AFTER_SILENCE;
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    link.log(
      "notice",
      `cannot follow the speed of the hub's subscribers: ${why}; set rate if they are slow`,
    );
  }
}

/** One subject that covers the spool's own subjects, without the copies that MQTT adds. */
function coverOf(subjects: readonly Latin1[]): string {
  const own = subjects.filter((one) => !one.startsWith("$")).map((one) => latin1ToUtf8(one));
  if (own.length === 1) return own.join("");
  const firsts = new Set(own.map((one) => one.slice(0, one.indexOf(".") + 1)));
  return firsts.size === 1 ? `${[...firsts].join("")}>` : ">";
}
