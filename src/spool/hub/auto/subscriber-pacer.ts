/**
 * HOT PATH. Keeps a spool from overrunning plain subscribers at a nats-server. That server never
 * slows down a leaf link: it buffers for a slow subscriber, and then closes its connection.
 *
 * After every 2 MB, the pacer asks the account's `CONNZ` service for the largest such buffer, and
 * sends only what keeps that buffer below a limit. Once a subscriber is behind, the requests follow
 * at an interval in which it reads a little more than 2 MB. Its speed is never extrapolated, because
 * socket buffers make it appear to read in bursts.
 */
import {
  json,
  type Latin1,
  latin1ToUtf8,
  type LazyMap,
  type Millis,
  NO_ENTRIES,
  withEntry,
} from "../../../core/index.ts";
import type { HubContext } from "../connection.ts";

const CONNZ = "$SYS.REQ.ACCOUNT.PING.CONNZ";
/** The request reaches every leaf node of the account, so it must be rare. */
const ASK_AFTER_BYTES = 2 * 1024 * 1024;
/** The server must be able to write this much within its `write_deadline`, 10 seconds by default. */
const MAX_PENDING = 3.5 * 1024 * 1024;
/** The bytes per millisecond that every subscriber is assumed to read. Slower traffic needs no requests. */
const MIN_RATE = 256;
/** The interval between requests starts here, and adapts until each one allows `TARGET_BYTES`. */
const FIRST_INTERVAL: Millis = 250;
const MIN_INTERVAL: Millis = 20;
const MAX_INTERVAL: Millis = 4000;
const TARGET_BYTES = 2.75 * 1024 * 1024;
const MAX_GROWTH = 3;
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

/** One server's largest buffer. */
interface Report {
  /** The total bytes sent at which the buffer could reach `MAX_PENDING`. */
  readonly limit: number;
  readonly at: Millis;
}

/** `asking`: a request is unanswered. `off`: the spool runs unpaced for a while. */
type PacerState = "idle" | "asking" | "off";

export class SubscriberPacer {
  nextAt: Millis = Infinity;
  readonly #hub: HubContext;
  #reports: LazyMap<string, Report> = NO_ENTRIES;
  #state: PacerState = "idle";
  #sent = 0;
  /** Sending stops when `#sent` reaches this. */
  #limit = MAX_PENDING;
  #sentAtRequest = 0;
  /** The total bytes at the last answered request, plus what every subscriber has read since. */
  #covered = 0;
  #coveredAt: Millis;
  #askedAt: Millis;
  /** The time between the last two requests, or 0 while the subscribers keep up. */
  #interval: Millis = 0;
  #stalledSince: Millis = Infinity;

  constructor(hub: HubContext) {
    this.#hub = hub;
    this.#coveredAt = this.#askedAt = hub.now;
  }

  get isFull(): boolean {
    return this.#sent >= this.#limit;
  }

  sent(bytes: number): void {
    this.#sent += bytes;
  }

  /** Call it before and after sending. */
  run(now: Millis): void {
    if (this.#state === "off" && now - this.#askedAt < PAUSE_AFTER_SILENCE) return;
    if (this.#state === "off") [this.#state, this.#covered] = ["idle", this.#sent];
    this.#covered = Math.min(this.#sent, this.#covered + (now - this.#coveredAt) * MIN_RATE);
    this.#coveredAt = now;
    this.#limit = Math.min(this.#reportedLimit(now), this.#covered + MAX_PENDING);
    this.#stalledSince = this.isFull ? Math.min(this.#stalledSince, now) : Infinity;
    this.nextAt = Infinity;
    if (this.#state !== "idle") return;
    if (now - this.#stalledSince > MAX_STALL)
      return this.#turnOff("a subscriber does not catch up");
    const unasked = this.#sent - Math.max(this.#covered, this.#sentAtRequest);
    if (this.#interval === 0 && unasked >= ASK_AFTER_BYTES) return this.#ask(now);
    if (!this.isFull) return;
    const interval = this.#nextInterval;
    if (now < this.#askedAt + interval) this.nextAt = this.#askedAt + interval;
    else {
      this.#interval = interval < MIN_INTERVAL ? 0 : interval;
      this.#ask(now);
    }
  }

  get #nextInterval(): Millis {
    if (this.#interval === 0) return FIRST_INTERVAL;
    const allowed = this.#sent - this.#sentAtRequest;
    // A buffer that was empty does not show how much faster its subscriber is.
    const factor = allowed > 0.9 * MAX_PENDING ? 0.5 : TARGET_BYTES / Math.max(1, allowed);
    return Math.min(this.#interval * Math.min(factor, MAX_GROWTH), MAX_INTERVAL);
  }

  /** The total that the fullest buffer allows. */
  #reportedLimit(now: Millis): number {
    const isComplete = this.#state === "idle" && now - this.#askedAt > ANSWER_WAIT;
    let lowest = Infinity;
    for (const [id, { limit, at }] of this.#reports) {
      if (isComplete && at < this.#askedAt) this.#reports.delete(id);
      else lowest = Math.min(lowest, limit + (this.#interval === 0 ? (now - at) * MIN_RATE : 0));
    }
    return lowest;
  }

  #ask(now: Millis): void {
    const { link, requests, subjects } = this.#hub;
    if (!link.mayRequest(CONNZ)) return this.#turnOff(`the link may not request ${CONNZ}`);
    const sent = (this.#sentAtRequest = this.#sent);
    this.#askedAt = now;
    this.#state = "asking";
    const body = {
      sort: "pending",
      limit: 1,
      filter_subject: coverOf(subjects),
      ...link.serverFilter,
    };
    requests.send(CONNZ, body, ANSWER, ({ data }) => {
      if (data?.server_id === undefined || this.#state === "off") return;
      cancelTimeout();
      if (now === this.#askedAt) this.#state = "idle";
      this.#covered = Math.max(this.#covered, sent);
      this.#report(data.server_id, data.connections?.[0]?.pending_bytes ?? 0, sent);
    });
    const cancelTimeout = requests.timeout(ANSWER_WAIT, () =>
      this.#turnOff(`${CONNZ} does not answer`),
    );
  }

  #report(server: string, pending: number, sent: number): void {
    if (this.#reports.has(server) || this.#reports.size < MAX_SERVERS)
      this.#reports = withEntry(this.#reports, server, {
        limit: sent + MAX_PENDING - pending,
        at: this.#hub.now,
      });
  }

  #turnOff(why: string): void {
    const { link, now } = this.#hub;
    this.#state = "off";
    this.#askedAt = now;
    this.#interval = 0;
    this.#limit = this.nextAt = this.#stalledSince = Infinity;
    this.#reports.clear();
    if (!link.isNews(CONNZ)) return;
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
