/**
 * The local inbox on which programs answer requests. A request keeps its reply subject across
 * attempts and restarts, so a program that has reconnected can answer it.
 */
import {
  type Account,
  type FeaturePort,
  type Latin1,
  latin1,
  type Link,
  type Message,
  nuidOf,
  sha256,
  subjectOf,
  type Subscription,
  utf8Bytes,
} from "../../core/index.ts";
import { type Content, contentOf, resultOfAnswer } from "./headers.ts";
import type { CommandQueue } from "./queue.ts";

const KEY_LENGTH = 12;
const MAX_ACK_BYTES = 512;
const STREAM_ACK_TEXT =
  /^\{("error":\{.*\},)?"stream":"[^"]+", ?("domain":"[^"]+", ?)?"seq": ?\d+(,"duplicate": ?true)?\}$/;

export const answerInbox = ({ id }: CommandQueue): Latin1 => `_INBOX.${id}.*.*` as Latin1;

export class Answers {
  /** The results of the answered requests, by sequence. The dispatcher takes them out. */
  readonly received = new Map<number, Content>();
  readonly #port: FeaturePort;
  readonly #queue: CommandQueue;
  readonly #subs = new Map<Account, Subscription>();

  constructor(port: FeaturePort, queue: CommandQueue) {
    this.#port = port;
    this.#queue = queue;
  }

  /** A handler answers in its own account, which may import the commands. */
  listen(account: Account): void {
    if (this.#subs.get(account)?.closed === false) return;
    const receive = (source: Link | null, m: Message): number => this.#receive(source, m);
    this.#subs.set(account, this.#port.subscribe(account, answerInbox(this.#queue), { receive }));
  }

  /** A program cannot guess the subject of another program's request. */
  subjectFor(seq: number): string {
    const { id, secret } = this.#queue;
    return `_INBOX.${id}.${seq}.${nuidOf(sha256(utf8Bytes(`${secret} ${seq}`))).slice(0, KEY_LENGTH)}`;
  }

  close(): void {
    for (const sub of this.#subs.values()) this.#port.unsubscribe(sub);
  }

  #receive(source: Link | null, m: Message): number {
    const subject = subjectOf(m);
    const [seq, queue] = [Number(subject.split(".")[2]), this.#queue];
    const command = queue.commands.get(seq);
    const attempts = command
      ? (queue.attempts.get(command) ?? 0)
      : queue.unanswered.get(seq)?.attempts;
    if (attempts === undefined || this.received.has(seq) || subject !== this.subjectFor(seq))
      return 1;
    const answer = contentOf(m);
    if (source?.kind.isServer === true && isAutomaticAnswer(answer)) return 1;
    this.received.set(seq, resultOfAnswer(answer, attempts));
    this.#port.requestFlush();
    return 1;
  }
}

/** A server below the device may answer by itself: with a status, or with a stream's acknowledgement. */
function isAutomaticAnswer({ header, payload }: Content): boolean {
  if (header !== "") return header.startsWith("NATS/1.0 503");
  return (
    payload.length <= MAX_ACK_BYTES && STREAM_ACK_TEXT.test(latin1(payload, 0, payload.length))
  );
}
