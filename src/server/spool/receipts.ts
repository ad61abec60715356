/**
 * Tells the spool of another leaf node that this spool has its messages on disk. In a chain of
 * spools, the stream's acknowledgement cannot come while this link is down. Without a receipt, the
 * other spool would hold the subject, and the subscribers of this server would wait for it too.
 *
 * Only a message that is still here after `DELAY` gets a receipt, so a healthy chain sends none.
 */
import { latin1, type Latin1, type Millis } from "../../core/index.ts";
import { type Spool, type SpoolHost, SpoolRecord } from "../../spool/index.ts";
import { hasSpoolReply } from "./inbox.ts";

const DELAY: Millis = 500;
const MAX_STEPS = 4096;

export class Receipts {
  readonly #spool: Spool;
  readonly #host: SpoolHost;
  readonly #send: (reply: Latin1) => void;
  readonly #record = new SpoolRecord();
  /** The messages in `[next, last]` may need a receipt. */
  #next = 1;
  #last = 0;

  constructor(spool: Spool, host: SpoolHost, send: (reply: Latin1) => void) {
    this.#spool = spool;
    this.#host = host;
    this.#send = send;
  }

  /** HOT PATH. The newest message came from another spool. */
  stored(): void {
    const isIdle = this.#next > this.#last;
    this.#last = this.#spool.queue.log.lastSeq;
    if (!isIdle) return;
    this.#next = this.#last;
    this.#wait();
  }

  stop(): void {
    this.#next = this.#last + 1;
  }

  #wait(): void {
    const last = this.#last;
    if (this.#next <= last) this.#host.after(DELAY, () => this.#sendUpTo(last));
  }

  #sendUpTo(last: number): void {
    const spool = this.#spool;
    const record = this.#record;
    for (let steps = 0; this.#next <= last; steps++) {
      const found = steps < MAX_STEPS ? spool.queue.poll(this.#next, record) : "later";
      if (found === "later") return void this.#host.after(1, () => this.#sendUpTo(last));
      if (found === "end" || record.seq > last) this.#next = last + 1;
      else if (!spool.isCommitted(record.seq) || spool.queue.log.failure !== null) break;
      else {
        this.#next = record.seq + 1;
        if (hasSpoolReply(record))
          this.#send(latin1(record.bytes, record.replyStart, record.replyEnd));
      }
    }
    this.#wait();
  }
}
