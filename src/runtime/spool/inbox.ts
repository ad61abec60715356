/**
 * HOT PATH. The reply subjects of a spool on one link. Only that link learns of them, and their
 * messages are not routed here. After the prefix `_INBOX.~<token>.` follows one of:
 *
 *     <seq>            the answer to a spooled message
 *     <seq>.<reply>    the same for a request, whose publisher also gets the answer
 *     r<seq>…          both of these for a retry
 *     <seq>-<token>.…  the answer to a batch of one message, in the form that JetStream prescribes
 *     0<n>-<token>.…   the answers to the link's nth longer batch
 *     q<id>            the answer to one of the spool's own requests
 *
 * A sequence may have marks in front of it, which `core/subject/spool-reply.ts` describes.
 */
import {
  copyBytes,
  DIRECT_INBOX,
  type FeaturePort,
  type Latin1,
  latin1,
  latin1Bytes,
  type LeafState,
  type Link,
  marksAt,
  Message,
  type Millis,
  newToken,
  skipMarks,
  Slab,
  SPOOL_TOKEN_LENGTH,
  UNKNOWN_AGE_MARK,
  utf8ToLatin1,
} from "../../core/index.ts";
import {
  type BatchPlace,
  hasAt,
  type Incoming,
  numberAt,
  putSequence,
  type Reply,
  withPrefix,
} from "../../spool/index.ts";

const [DOT, ZERO, LOWER_Q, LOWER_R, TILDE] = [46, 48, 113, 114, 126];
/** A letter, the marks, a sequence, and a dot or the tokens of a batch. */
const SEQ_ROOM = 72;
const BATCH_SUFFIX = new Slab(latin1Bytes(".$FI"));
/** The digits of a batch's operations. */
const [START, APPEND, COMMIT] = [48, 49, 50];
const BATCH_REPLY = /^([^~]+\.~(\w{10})\.\d+)-\2\.\d+\.fail\.(\d+\.\d)\.\$FI$/;

/** Whether the reply subject of a message is a spool's, on any server, and not a publisher's. */
export function hasSpoolReply(m: Message): boolean {
  if (batchReplyOf(m) !== null) return true;
  const { bytes, replyStart, replyEnd } = m;
  let last = replyEnd - 1;
  while (last > replyStart && bytes[last] !== DOT) last--;
  const mark = last - SPOOL_TOKEN_LENGTH - 1;
  return mark > replyStart && bytes[mark] === TILDE && bytes[mark - 1] === DOT;
}

function batchReplyOf({ bytes, replyStart, replyEnd }: Message): RegExpExecArray | null {
  const suffix = BATCH_SUFFIX.bytes;
  if (!hasAt(bytes, Math.max(replyStart, replyEnd - suffix.length), replyEnd, suffix)) return null;
  return BATCH_REPLY.exec(latin1(bytes, replyStart, replyEnd));
}

/**
 * A message as the next spool in a chain stores it, which is outside the batch that it came in. A
 * batch of one keeps an ordinary reply subject, whose answer tells the sender to stop its batches.
 */
export function withoutBatch(m: Message): Message {
  const parts = m.replyEnd === 0 ? null : batchReplyOf(m);
  if (parts === null) return m;
  const [, ordinary = "", , place] = parts;
  const reply =
    place === "1.2" ? { replyEnd: m.replyStart + ordinary.length } : { replyStart: 0, replyEnd: 0 };
  return Object.assign(new Message(), m, reply);
}

/** Points `into`, which has no reply subject, at the parts of `m` that a spool stores. */
export function withoutReply(m: Message, into: Message): Incoming {
  into.bytes = m.bytes;
  into.subjectStart = m.subjectStart;
  into.subjectEnd = m.subjectEnd;
  into.payloadStart = m.payloadStart;
  into.headerLength = m.headerLength;
  into.size = m.size;
  return into;
}

/** Whether a spool below this server has sent the message, outside a long batch. Its own requests do not count. */
export function isOfSpoolBelow(source: Link | null, m: Message): boolean {
  if (m.replyEnd === 0 || m.isOfService || source?.leaf?.isUplink !== false) return false;
  const at = marksAt(m.bytes, m.replyStart, m.replyEnd);
  return at > 0 && m.bytes[at] !== LOWER_Q && withoutBatch(m).replyEnd > 0;
}

/** The start of a reply subject that reaches the spool which has sent it, and no publisher behind. */
export function spoolReplyOf(message: Message): Latin1 | null {
  const m = withoutBatch(message);
  const reply = latin1(m.bytes, m.replyStart, Math.min(m.replyEnd, m.replyStart + 256));
  return (/^_INBOX[^~]*\.~\w{10}\.r?\d+(?=\.|$)/.exec(reply)?.[0] as Latin1 | undefined) ?? null;
}

/** The permission to recommend for a device. A prefix of its own hides other devices' replies. */
export const inboxRuleFor = (name: string): string =>
  /^[\w-]+$/.test(name) ? `_INBOX_${name}.>` : "_INBOX.>";

export class Inbox {
  readonly prefix: Latin1;
  readonly token: string;
  readonly bytes: Uint8Array;
  /** It is not announced, and only the streams on the hub itself can answer. */
  readonly isDirect: boolean;
  readonly #source: Slab;
  /** The tokens that all messages of the newest batch share. */
  #batch: { readonly id: number; readonly mark: string; readonly tokens: Slab } | null = null;

  private constructor(prefix: Latin1, token: string) {
    this.token = token;
    this.prefix = prefix;
    this.isDirect = prefix.startsWith(DIRECT_INBOX);
    this.bytes = latin1Bytes(prefix);
    this.#source = new Slab(this.bytes);
  }

  /** Null if the link may receive no inbox. Permissions often allow one prefix for each user. */
  static of(
    {
      receiveFilter,
      hasDirectAcks,
    }: Pick<LeafState, "receiveFilter"> & { readonly hasDirectAcks?: boolean },
    random: () => number,
    now: Millis = 0,
    idPrefix = "",
  ): Inbox | null {
    const token = withPrefix(idPrefix, newToken(random, now));
    const allowed = (receiveFilter?.rules.allow ?? []).filter((rule) =>
      /^_INBOX[^*>~ \t]*\.>$/.test(rule),
    );
    for (const rule of ["_INBOX.>", ...allowed]) {
      const prefix = utf8ToLatin1(`${rule.slice(0, -1)}~${token}.`);
      if (receiveFilter?.allows(`${prefix}1` as Latin1) !== false) return new Inbox(prefix, token);
    }
    return hasDirectAcks === true ? new Inbox(`${DIRECT_INBOX}~${token}.` as Latin1, token) : null;
  }

  /** Builds a copy of `m` whose answers come to this inbox. */
  withReply(
    { builder }: FeaturePort,
    m: Message,
    seq: number,
    reply: Reply,
    mark: string,
  ): Message {
    const names =
      m.subjectEnd - m.subjectStart + this.bytes.length + SEQ_ROOM + m.replyEnd - m.replyStart;
    const slab = builder.begin(names, m.headerLength, m.size);
    let at = builder.endSubject(copyBytes(slab, 0, m, m.subjectStart, m.subjectEnd), m.hash);
    at = copyBytes(slab, at, this.#source, 0, this.bytes.length);
    if (reply === "retry") slab.bytes[at++] = LOWER_R;
    if (typeof reply === "string") {
      for (let i = 0; i < mark.length; i++) slab.bytes[at++] = mark.charCodeAt(i);
      at = putSequence(slab.bytes, at, seq);
    } else at = this.#putBatch(slab, at, reply, mark);
    if (m.replyEnd !== 0) {
      slab.bytes[at] = DOT;
      at = copyBytes(slab, at + 1, m, m.replyStart, m.replyEnd);
    }
    return builder.end(
      copyBytes(slab, builder.endLine(at), m, m.payloadStart, m.payloadStart + m.size),
    );
  }

  /** The `BatchPlace.id` in the subject of a batch's answer. */
  batchIdOf({ bytes, subjectStart, subjectEnd }: Message): number {
    const at = skipMarks(bytes, subjectStart + this.bytes.length, subjectEnd);
    return (bytes[at] === ZERO ? -1 : 1) * numberAt(bytes, at, subjectEnd);
  }

  /** The `BatchPlace.count` in that subject. */
  batchPlaceOf({ bytes, subjectEnd }: Message): number {
    const end = subjectEnd - ".1.$FI".length;
    return numberAt(bytes, bytes.lastIndexOf(DOT, end - 1) + 1, end);
  }

  /** A batch's ID repeats the token, because it must differ from those of other devices. */
  #putBatch(
    slab: Slab,
    start: number,
    { id, flow, count, isClosed }: BatchPlace,
    mark: string,
  ): number {
    const { bytes } = slab;
    if (this.#batch?.id !== id || this.#batch.mark !== mark) {
      const [name, zero] =
        id < 0 ? [`0${-id}`, mark === UNKNOWN_AGE_MARK ? "0" : ""] : [mark + id, ""];
      const text = `${name}-${this.token}.${zero}${flow}.fail.`;
      this.#batch = { id, mark, tokens: new Slab(latin1Bytes(text)) };
    }
    const { tokens } = this.#batch;
    let at = copyBytes(slab, start, tokens, 0, tokens.bytes.length);
    at = putSequence(bytes, at, count);
    bytes[at++] = DOT;
    bytes[at++] = isClosed ? COMMIT : count === 1 ? START : APPEND;
    return copyBytes(slab, at, BATCH_SUFFIX, 0, BATCH_SUFFIX.bytes.length);
  }
}
