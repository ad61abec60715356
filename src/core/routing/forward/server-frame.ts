/** HOT PATH (bench rows over links). The arguments that message frames between servers share. */
import { copyBytes } from "../../bytes/put.ts";
import type { Slab } from "../../bytes/buffer-pool.ts";
import type { QueueGroup } from "../../model/account/match.ts";
import type { Message } from "../../model/message.ts";
import { USUAL_LINE } from "../../runtime/output/server-limits.ts";
import { writeSizes } from "../deliver/deliver-one.ts";

/**
 * Writes `subject [reply ]size`, or with queue groups `subject | q1 size` or `subject + reply q1
 * size`, and then the payload up to `end`.
 */
export function writeArguments(
  target: Slab,
  at: number,
  m: Message,
  groups: readonly QueueGroup[] | null,
  end: number,
): number {
  if (groups === null && m.restStart >= 0 && end !== 0 && m.restStart === m.subjectEnd + 1) {
    return copyBytes(target, at, m, m.subjectStart, end);
  }
  return writeSizes(target, writeNames(target, at, m, groups), m, end);
}

/** Writes the arguments that precede the sizes: subject, reply and queue groups. */
export function writeNames(
  target: Slab,
  at: number,
  m: Message,
  groups: readonly QueueGroup[] | null,
): number {
  const out = target.bytes;
  at = copyBytes(target, at, m, m.subjectStart, m.subjectEnd);
  out[at++] = 32;
  if (groups !== null) at = writeToken(out, at, m.replyEnd === 0 ? "|" : "+");
  if (m.replyEnd !== 0) {
    at = copyBytes(target, at, m, m.replyStart, m.replyEnd);
    out[at++] = 32;
  }
  if (groups !== null) for (const group of groups) at = writeToken(out, at, group.name);
  return at;
}

/** Writes Latin-1 text and a blank. Returns the new position. */
export function writeToken(out: Uint8Array, at: number, text: string): number {
  for (let i = 0; i < text.length; i++) out[at++] = text.charCodeAt(i);
  out[at] = 32;
  return at + 1;
}

export function hasLongLine(m: Message): boolean {
  return m.payloadStart - m.subjectStart > USUAL_LINE;
}
