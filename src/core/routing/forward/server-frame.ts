/** HOT PATH (bench rows over links). The arguments that message frames between servers share. */
import { copyBytes } from "../../bytes/put.ts";
import type { Slab } from "../../bytes/buffer-pool.ts";
import type { QueueGroup } from "../../model/account/match.ts";
import type { Message } from "../../model/message.ts";
import { writeRest, writeSizes } from "../deliver/deliver-one.ts";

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
  const out = target.bytes;
  at = copyBytes(target, at, m, m.subjectStart, m.subjectEnd);
  out[at++] = 32;
  if (groups === null) return writeRest(target, at, m, end);
  out[at++] = m.replyEnd === 0 ? 124 : 43; // | or +
  out[at++] = 32;
  if (m.replyEnd !== 0) {
    at = copyBytes(target, at, m, m.replyStart, m.replyEnd);
    out[at++] = 32;
  }
  for (const group of groups) {
    for (let i = 0; i < group.name.length; i++) out[at++] = group.name.charCodeAt(i);
    out[at++] = 32;
  }
  return writeSizes(target, at, m, end);
}

/** A peer does not announce its `max_control_line`. It is assumed to be ours, or this default. */
export const USUAL_LINE = 4096;

export function hasLongLine(m: Message): boolean {
  return m.payloadStart - m.subjectStart > USUAL_LINE;
}
