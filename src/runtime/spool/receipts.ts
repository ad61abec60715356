/**
 * Tells the spool of another leaf node that this spool has its messages on disk. In a chain of
 * spools, the stream's acknowledgement cannot come while this link is down. Without a receipt, the
 * other spool would hold the subject, and the subscribers of this server would wait for it too.
 *
 * A message that is confirmed within `DELAY` needs no receipt, so a healthy chain sends few.
 */
import { latin1, type Latin1, type Message, type Millis } from "../../core/index.ts";
import type { Spool, SpoolHost } from "../../spool/index.ts";
import { spoolReplyIn } from "./inbox.ts";

const DELAY: Millis = 500;
const MAX_WAITING = 32_768;
const MAX_REPLY_BYTES = 256;

interface Receipt {
  readonly seq: number;
  readonly reply: Latin1;
  /** A newer value may replace the message, and no stream answers it then. */
  readonly isLatest: boolean;
}

export class Receipts {
  readonly #spool: Spool;
  readonly #host: SpoolHost;
  readonly #send: (reply: Latin1) => void;
  readonly #waiting: Receipt[] = [];
  #cancel: (() => void) | null = null;

  constructor(spool: Spool, host: SpoolHost, send: (reply: Latin1) => void) {
    this.#spool = spool;
    this.#host = host;
    this.#send = send;
  }

  /** The spool has just stored a message with a reply subject, which may be another spool's. */
  stored(m: Message): void {
    const { settings, stored, index, queue } = this.#spool;
    // The other spool may be waiting for a stream on this side, which this spool cannot serve.
    if (settings.confirm !== "stream" && !stored.all.match(m)) return;
    const end = Math.min(m.replyEnd, m.replyStart + MAX_REPLY_BYTES);
    const reply = spoolReplyIn(latin1(m.bytes, m.replyStart, end));
    if (reply === null || this.#waiting.length >= MAX_WAITING) return;
    this.#waiting.push({ seq: queue.log.lastSeq, reply, isLatest: index.latest.match(m) });
    if (this.#cancel === null) this.#wait();
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = null;
    this.#waiting.length = 0;
  }

  #wait(): void {
    const { length } = this.#waiting;
    this.#cancel = length === 0 ? null : this.#host.after(DELAY, () => this.#sendOldest(length));
  }

  /** A receipt lets the other spool forget its message. One that is confirmed by now causes no sync. */
  #sendOldest(count: number): void {
    const spool = this.#spool;
    const due = this.#waiting.splice(0, count).filter(this.#isNeeded);
    const finish = (error: Error | null): void => {
      if (error === null) for (const { reply } of due.filter(this.#isNeeded)) this.#send(reply);
      this.#wait();
    };
    const last = due.at(-1);
    if (last === undefined || spool.isCommitted(last.seq)) return finish(spool.queue.log.failure);
    let isStopped = false;
    this.#cancel = () => (isStopped = true);
    spool.commit((error) =>
      this.#host.defer(() => {
        if (!isStopped) finish(error);
      }),
    );
  }

  readonly #isNeeded = ({ seq, isLatest }: Receipt): boolean =>
    isLatest || this.#spool.queue.has(seq);
}
