/** Asks the other servers on the system account for their state, while a page is open. */
import { promisify } from "node:util";
import { gunzip } from "node:zlib";
import {
  latin1,
  type Millis,
  type Subscription,
  utf8Bytes,
  utf8ToLatin1,
} from "../../core/index.ts";
import { Fleet, FLEET_REQUESTS } from "../../monitoring/dashboard/fleet.ts";
import { now } from "../../runtime/clock.ts";
import type { DashboardHost } from "./host.ts";

const MIN_INTERVAL: Millis = 10_000;
/** A large fleet is asked less often. */
const INTERVAL_PER_SERVER: Millis = 30;
const MAX_ANSWER_BYTES = 8 * 1024 * 1024;
/** Answers beyond this backlog are dropped. The next round replaces them. */
const MAX_QUEUED_BYTES = 16 * 1024 * 1024;
/** The uncompressed list of a large hub's links could exceed `max_payload`. */
const ACCEPT_GZIP = utf8Bytes("NATS/1.0\r\nAccept-Encoding: gzip\r\n\r\n");

export class FleetPoller {
  readonly fleet = new Fleet();
  readonly #host: DashboardHost;
  #subscription: Subscription | null = null;
  #askedAt: Millis = -Infinity;
  #queuedBytes = 0;
  /** Answers are read one after the other, which limits the memory for decompression. */
  #reading: Promise<void> = Promise.resolve();

  constructor(host: DashboardHost) {
    this.#host = host;
  }

  /** Asks again if the last round is old enough. */
  poll(): void {
    const { engine } = this.#host;
    const { systemAccount, serverId } = engine.options;
    const interval = Math.max(MIN_INTERVAL, INTERVAL_PER_SERVER * this.fleet.servers.length);
    if (systemAccount === "" || now() - this.#askedAt < interval) return;
    this.fleet.forgetBefore(now() - 2.5 * interval);
    this.#askedAt = now();
    const account = engine.account(systemAccount);
    const inbox = `$SYS._INBOX_.${serverId}.ui`;
    this.#host.drive(() => {
      this.#subscription ??= engine.subscribeInternal(
        account,
        utf8ToLatin1(`${inbox}.*`),
        "",
        (message) => {
          if (message.source !== null)
            this.#received(message.subject, message.header, message.payload);
        },
      );
    });
    for (const request of FLEET_REQUESTS) {
      const subject = utf8ToLatin1(`$SYS.REQ.SERVER.PING.${request}`);
      const reply = utf8ToLatin1(`${inbox}.${request}`);
      const message = { account, subject, reply, header: ACCEPT_GZIP, payload: new Uint8Array(0) };
      this.#host.drive(() =>
        engine.publish({ ...message, source: null, queues: null, isOfHub: false }, now()),
      );
    }
  }

  stop(): void {
    const subscription = this.#subscription;
    this.#subscription = null;
    if (subscription !== null)
      this.#host.drive(() => this.#host.engine.removeSubscription(subscription));
  }

  #received(subject: string, header: Uint8Array | null, payload: Uint8Array): void {
    const request = FLEET_REQUESTS.find((name) => subject.endsWith(`.${name}`));
    const size = payload.length + 1024;
    if (request === undefined || this.#queuedBytes + size > MAX_QUEUED_BYTES) return;
    const isCompressed = header !== null && /gzip/i.test(latin1(header, 0, header.length));
    const at = now();
    const read = async (): Promise<void> => {
      const bytes = isCompressed
        ? await promisify(gunzip)(payload, { maxOutputLength: MAX_ANSWER_BYTES })
        : payload;
      this.#host.slices.add(this.fleet.read(request, new TextDecoder().decode(bytes), at));
      await this.#host.slices.caughtUp();
    };
    this.#queuedBytes += size;
    this.#reading = this.#reading
      .then(read)
      // A corrupt or oversized answer counts as no answer.
      .catch(() => {})
      .finally(() => (this.#queuedBytes -= size));
  }
}
