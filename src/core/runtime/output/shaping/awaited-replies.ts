/**
 * HOT PATH. Recognises replies, which the protocol does not mark. Standard inboxes are known by
 * their prefix, and others by the hash of a reply subject in a recent request of the peer. A wrong
 * answer only changes when a message is sent.
 */
import { utf8Bytes } from "../../../bytes/ascii.ts";
import { matchesBytes } from "../../../subject/subject.ts";
import type { Message } from "../../../model/message.ts";

const SLOTS = 1024;
const INBOXES = ["_INBOX.>", "_R_.>", "_GR_.>", "$JS.ACK.>", "$JS.FC.>"].map((one) =>
  utf8Bytes(one),
);

/** Whether the subject is a reply subject of NATS clients or servers. */
export function isInbox(bytes: Uint8Array, start: number, end: number): boolean {
  for (const pattern of INBOXES) if (matchesBytes(pattern, bytes, start, end)) return true;
  return false;
}

export class AwaitedReplies {
  #hashes: Int32Array | null = null;

  add({ bytes, replyStart, replyEnd }: Message): void {
    if (isInbox(bytes, replyStart, replyEnd)) return;
    const hash = fnv1a(bytes, replyStart, replyEnd);
    (this.#hashes ??= new Int32Array(SLOTS))[hash & (SLOTS - 1)] = hash;
  }

  has({ bytes, subjectStart, subjectEnd }: Message): boolean {
    if (isInbox(bytes, subjectStart, subjectEnd)) return true;
    if (this.#hashes === null) return false;
    const hash = fnv1a(bytes, subjectStart, subjectEnd);
    return this.#hashes[hash & (SLOTS - 1)] === hash;
  }
}

function fnv1a(bytes: Uint8Array, start: number, end: number): number {
  let hash = 0x811c9dc5;
  for (let i = start; i < end; i++) hash = Math.imul(hash ^ (bytes[i] as number), 0x01000193);
  return hash;
}
