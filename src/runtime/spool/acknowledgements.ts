/** With `acknowledge`, answers local JetStream publishers as a stream would, once the spool has their messages. */
import {
  IMPORTED_NOT,
  KIND_CLIENT,
  type Latin1,
  latin1,
  type Link,
  Message,
  readerOf,
  replyOf,
  utf8Bytes,
} from "../../core/index.ts";
import type { Spool } from "../../spool/index.ts";
import type { ServerSpoolHost } from "./host.ts";
import { withoutReply } from "./inbox.ts";

/** Publishers wait while the unsent answers take more memory than this. */
const MAX_PENDING_BYTES = 4 * 1024 * 1024;
/** The memory of an unsent answer, without its reply subject. */
const ANSWER_BYTES = 128;
/** JetStream's error for a message that a stream cannot store, also because of its limits. */
const STORE_FAILED = { code: 503, err_code: 10_077 };
const NO_ROOM = "the message exceeds a limit of the spool";
/** Only a stream can check a condition or commit a batch. */
const STREAM_HEADER = /\nNats-(Expected|Batch)-/i;
const FAST_BATCH_SUFFIX = ".$FI";

interface Answer {
  readonly publisher: Link;
  readonly reply: Latin1;
  readonly seq: number;
  /** Why the spool has not taken the message, or "". */
  readonly refusal: string;
}

const diskRefusal = (error: Error | null): string =>
  error === null ? "" : `the spool cannot be written: ${error.message}`;

/** Whether a spool may answer this message, which has a reply subject, in the place of a stream. */
export function mayAcknowledge(source: Link | null, m: Message): boolean {
  // An MQTT client has its own acknowledgements, and no answer returns through a stream import.
  if (source?.kind !== KIND_CLIENT || source.codec !== null || m.imported !== IMPORTED_NOT)
    return false;
  const header = latin1(m.bytes, m.payloadStart, m.payloadStart + m.headerLength);
  if (STREAM_HEADER.test(header) || replyOf(m).endsWith(FAST_BATCH_SUFFIX)) return false;
  const { singles } = source.account.resolve(m).result;
  const hasLocalStream = singles.some((sub) => readerOf(sub).receiver?.allowsTtl !== undefined);
  return !hasLocalStream;
}

export class Acknowledgements {
  readonly #spool: Spool;
  readonly #host: ServerSpoolHost;
  readonly #peer: () => string;
  /** The answers for which no commit has been requested yet. */
  readonly #batch: Answer[] = [];
  readonly #plain = new Message();
  #pendingBytes = 0;

  constructor(spool: Spool, host: ServerSpoolHost, peer: () => string) {
    this.#spool = spool;
    this.#host = host;
    this.#peer = peer;
  }

  /** Publishers should wait for the spool's `commit`. */
  get isBehind(): boolean {
    return this.#pendingBytes > MAX_PENDING_BYTES;
  }

  /** Stores the message without its reply subject, so that the hub does not answer it too. */
  add(publisher: Link, m: Message, served: string): void {
    const { log } = this.#spool.queue;
    const plain = withoutReply(m, this.#plain);
    const reply = replyOf(m);
    // A refused message must not wait in memory, because its publisher sends it again.
    const refusal =
      diskRefusal(log.failure) || (this.#spool.add(plain, served, null, true) ? "" : NO_ROOM);
    this.#batch.push({ publisher, reply, seq: log.lastSeq, refusal });
    this.#pendingBytes += ANSWER_BYTES + reply.length;
  }

  /** Requests one commit for the messages since the last call, and answers them after it. */
  commit(): void {
    if (this.#batch.length === 0) return;
    const answers = this.#batch.splice(0);
    this.#spool.commit((error) =>
      this.#host.defer(() => {
        for (const answer of answers) this.#send(answer, answer.refusal || diskRefusal(error));
      }),
    );
  }

  /** Only the publisher gets the answer, so a reply subject cannot bypass its publish permissions. */
  #send({ publisher, reply, seq }: Answer, description: string): void {
    this.#pendingBytes -= ANSWER_BYTES + reply.length;
    const stream = `spool:${this.#peer()}`;
    const body =
      description === ""
        ? { stream, seq }
        : { error: { ...STORE_FAILED, description }, stream, seq: 0 };
    const { account } = publisher;
    const subs = account.sublist.match(reply, []).filter(({ link }) => link === publisher);
    const payload = utf8Bytes(JSON.stringify(body));
    this.#host.port.publishTo(account, subs, { subject: reply, reply: "", header: null, payload });
  }
}
