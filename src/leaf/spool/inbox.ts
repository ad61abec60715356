/**
 * HOT PATH. The reply subjects of a spool on one link. Only that link learns of them, and their
 * messages are not routed here. After the prefix `_INBOX.~<token>.` follows one of:
 *
 *     <seq>            the answer to a spooled message
 *     <seq>.<reply>    the same for a request, whose publisher also gets the answer
 *     r<seq>…          both of these for a retry
 *     q<id>            the answer to one of the spool's own requests
 */
import {
  copyBytes,
  type FeaturePort,
  type Latin1,
  latin1Bytes,
  type LeafState,
  type Message,
  Slab,
} from "../../core/index.ts";
import { newToken, putSequence, TOKEN_LENGTH } from "../../spool/index.ts";

const [DOT, LOWER_R, TILDE] = [46, 114, 126];
/** A letter, a sequence and a dot. */
const SEQ_ROOM = 18;

/** Whether the reply subject of a message is a spool's, on any server, and not a publisher's. */
export function hasSpoolReply({ bytes, replyStart, replyEnd }: Message): boolean {
  let last = replyEnd - 1;
  while (last > replyStart && bytes[last] !== DOT) last--;
  const mark = last - TOKEN_LENGTH - 1;
  return mark > replyStart && bytes[mark] === TILDE && bytes[mark - 1] === DOT;
}

/** The start of a reply subject that reaches the spool which has sent it, and no publisher behind. */
export function spoolReplyIn(reply: Latin1): Latin1 | null {
  return (/^_INBOX[^~]*\.~\w{10}\.r?\d+(?=\.|$)/.exec(reply)?.[0] as Latin1 | undefined) ?? null;
}

/** The permission to recommend for a device. A prefix of its own hides other devices' replies. */
export const inboxRuleFor = (name: string): string =>
  /^[\w-]+$/.test(name) ? `_INBOX_${name}.>` : "_INBOX.>";

export class Inbox {
  readonly prefix: Latin1;
  readonly token: string;
  readonly bytes: Uint8Array;
  readonly #source: Slab;

  private constructor(prefix: Latin1, token: string) {
    this.token = token;
    this.prefix = prefix;
    this.bytes = latin1Bytes(prefix);
    this.#source = new Slab(this.bytes);
  }

  /** Null if the link may receive no inbox. Permissions often allow one prefix for each user. */
  static of(
    { receiveFilter }: Pick<LeafState, "receiveFilter">,
    random: () => number,
  ): Inbox | null {
    const token = newToken(random);
    const allowed = (receiveFilter?.rules.allow ?? []).filter((rule) =>
      /^_INBOX[\w.-]*\.>$/.test(rule),
    );
    for (const rule of ["_INBOX.>", ...allowed]) {
      const prefix = `${rule.slice(0, -1)}~${token}.` as Latin1;
      if (receiveFilter?.allows(`${prefix}1` as Latin1) !== false) return new Inbox(prefix, token);
    }
    return null;
  }

  /** Builds a copy of `m` whose answers come to this inbox. */
  withReply({ builder }: FeaturePort, m: Message, seq: number, isRetry: boolean): Message {
    const names =
      m.subjectEnd - m.subjectStart + this.bytes.length + SEQ_ROOM + m.replyEnd - m.replyStart;
    const slab = builder.begin(names, m.headerLength, m.size);
    let at = builder.endSubject(copyBytes(slab, 0, m, m.subjectStart, m.subjectEnd), m.hash);
    at = copyBytes(slab, at, this.#source, 0, this.bytes.length);
    if (isRetry) slab.bytes[at++] = LOWER_R;
    at = putSequence(slab.bytes, at, seq);
    if (m.replyEnd !== 0) {
      slab.bytes[at] = DOT;
      at = copyBytes(slab, at + 1, m, m.replyStart, m.replyEnd);
    }
    return builder.end(
      copyBytes(slab, builder.endLine(at), m, m.payloadStart, m.payloadStart + m.size),
    );
  }
}
