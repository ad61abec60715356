/**
 * JetStream answers without permissions, so a login could have a stream store a message on any subject
 * by naming it as a reply subject. Such an answer still reaches its subscribers, but no stream:
 *
 * 1. A request whose sender may not publish to its reply subject gets a mark before that subject.
 * 2. The mark stays with the subject, however long the answer waits.
 * 3. The bus removes it, and sends the answer with an identity that streams ignore.
 */
import {
  type Engine,
  isAckSubject,
  KIND_INTERNAL,
  type Latin1,
  latin1Bytes,
  Message,
  type Origin,
  publishFilterOf,
} from "../../core/index.ts";
import { type Inbound, replyOf, subjectOf } from "../../jetstream/index.ts";

/** A blank, which no subject on the wire can contain. */
export const MARK = 32;
/** JetStream reads the tokens of these reply subjects, which only servers use. */
const OF_SERVERS = /^(?:\$MQTT\.JSA|_R_)\./;
const UNDERSCORE = 95;

export class ForeignReplies {
  readonly #engine: Engine;
  readonly #probe = new Message();
  /** Until a stream may store a subject that starts with `_`, an inbox needs no lookup. */
  #checksInboxes = false;

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  /** Call this for each subject of a stream. */
  noteCapture(pattern: Latin1): void {
    this.#checksInboxes ||= /^[_*>]/.test(pattern);
  }

  /** HOT PATH. Returns the message itself, or a copy with a marked reply subject. */
  marked(sender: Origin | null, m: Inbound): Inbound {
    if (m.replyEnd === 0 || sender === null) return m;
    const filter = publishFilterOf(sender);
    if (filter === null || !this.#mayReachStream(sender, m)) return m;
    const reply = replyOf(m);
    return filter.allows(reply) || OF_SERVERS.test(reply) ? m : withReply(m, ` ${reply}` as Latin1);
  }

  /** HOT PATH. A stream, or an import that may lead to one, subscribes within the server. */
  #mayReachStream({ account }: Origin, { bytes, replyStart, replyEnd }: Inbound): boolean {
    if (bytes[replyStart] === UNDERSCORE && !this.#checksInboxes) return false;
    // A mirror or source reads its position from this subject.
    if (isAckSubject(bytes, replyStart, replyEnd)) return false;
    const probe = this.#probe;
    probe.bytes = bytes;
    probe.subjectStart = replyStart;
    probe.subjectEnd = replyEnd;
    for (const { link } of account.resolveReply(probe, this.#engine.accounts.hashKey).result
      .singles)
      if (link.kind === KIND_INTERNAL) return true;
    return false;
  }
}

function withReply(m: Inbound, reply: Latin1): Inbound {
  const { headerLength, size } = m;
  const subject = subjectOf(m);
  const [subjectEnd, replyEnd] = [subject.length, subject.length + reply.length];
  const bytes = new Uint8Array(replyEnd + size);
  bytes.set(latin1Bytes(subject + reply));
  bytes.set(m.bytes.subarray(m.payloadStart, m.payloadStart + size), replyEnd);
  const names = { subjectStart: 0, subjectEnd, replyStart: subjectEnd, replyEnd };
  return { bytes, ...names, payloadStart: replyEnd, headerLength, size };
}
