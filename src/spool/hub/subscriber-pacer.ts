/**
 * HOT PATH. Keeps a spool from overrunning plain subscribers at a nats-server. That server never
 * slows down a leaf link: it buffers for a slow subscriber, and then closes its connection.
 *
 * After every 2 MB, the pacer asks the account's `CONNZ` service for the largest such buffer. Two
 * answers also give the subscriber's speed, from which the pacer estimates the buffer in between.
 * Sending stops while the estimate is above a limit.
 */
import { json, type Latin1, latin1ToUtf8, type Millis } from "../../core/index.ts";
import type { HubContext } from "./hub-link.ts";

const CONNZ = "$SYS.REQ.ACCOUNT.PING.CONNZ";
/** The request reaches every leaf node of the account, so it must be rare. */
const ASK_AFTER_BYTES = 2 * 1024 * 1024;
/** The server must be able to write this much within its `write_deadline`, 10 seconds by default. */
const MAX_PENDING = 3.5 * 1024 * 1024;
/** The bytes per millisecond that every subscriber is assumed to read. Slower traffic needs no requests. */
const MIN_RATE = 256;
/** The part of its measured speed that a subscriber is trusted to keep. */
const TRUSTED_PART = 0.75;
const MIN_PAUSE: Millis = 5;
const ANSWER_WAIT: Millis = 2000;
/** A subscriber that does not read is checked again after half the time that this has lasted. */
const MIN_CHECK_DELAY: Millis = 500;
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
  readonly pending: number;
  /** The total bytes that were sent before the request. */
  readonly sent: number;
  readonly at: Millis;
  /** The bytes per millisecond by which the buffer is expected to shrink. 0 if it does not. */
  readonly rate: number;
}

/** `asking`: a request is unanswered. `off`: the spool runs unpaced for a while. */
type PacerState = "idle" | "asking" | "off";

export class SubscriberPacer {
  nextAt: Millis = Infinity;
  readonly #hub: HubContext;
  readonly #reports = new Map<string, Report>();
  #state: PacerState = "idle";
  #sent = 0;
  /** Sending stops when `#sent` reaches this. */
  #limit = MAX_PENDING;
  #sentAtRequest = 0;
  /** The total bytes at the last answered request, plus what every subscriber has read since. */
  #covered = 0;
  #coveredAt: Millis;
  #askedAt: Millis;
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
    const { limit, openAt } = this.#estimate(now);
    this.#limit = Math.min(limit, this.#covered + MAX_PENDING);
    const isStalled = this.isFull && openAt === Infinity;
    this.#stalledSince = isStalled ? Math.min(this.#stalledSince, now) : Infinity;
    const checkAt =
      this.#askedAt + Math.max(MIN_CHECK_DELAY, (this.#askedAt - this.#stalledSince) / 2);
    this.nextAt = this.isFull && this.#state === "idle" ? (isStalled ? checkAt : openAt) : Infinity;
    if (now - this.#stalledSince > MAX_STALL) this.#turnOff("a subscriber does not catch up");
    const unasked = this.#sent - Math.max(this.#covered, this.#sentAtRequest);
    const isDue = unasked >= ASK_AFTER_BYTES || (isStalled && now >= checkAt);
    if (isDue && this.#state === "idle") this.#ask(now);
  }

  /** The total that the fullest buffer allows now, and when it has room for more than is sent. */
  #estimate(now: Millis): { limit: number; openAt: Millis } {
    let [limit, openAt] = [Infinity, now + MIN_PAUSE];
    for (const [id, { pending, sent, at, rate }] of this.#reports) {
      if (at < this.#askedAt && this.#state === "idle" && now - this.#askedAt > ANSWER_WAIT) {
        this.#reports.delete(id);
        continue;
      }
      const atReport = sent + MAX_PENDING - pending;
      limit = Math.min(limit, atReport + (now - at) * rate);
      if (this.#sent >= atReport)
        openAt = Math.max(openAt, at + (this.#sent - atReport + 1) / rate);
    }
    return { limit, openAt };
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
    const at = this.#hub.now;
    const before = this.#reports.get(server);
    if (before === undefined && this.#reports.size >= MAX_SERVERS) return;
    const read = before === undefined ? 0 : before.pending + sent - before.sent - pending;
    const speed = read / Math.max(1, at - (before?.at ?? 0));
    // A buffer that does not shrink, or that other publishers fill, needs a new report.
    const isStuck = pending > (speed < MIN_RATE ? MAX_PENDING / 2 : 2 * MAX_PENDING);
    const rate = isStuck ? 0 : Math.max(MIN_RATE, speed * TRUSTED_PART);
    this.#reports.set(server, { pending, sent, at, rate });
  }

  #turnOff(why: string): void {
    const { link, now } = this.#hub;
    this.#state = "off";
    this.#askedAt = now;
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
