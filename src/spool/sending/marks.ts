/**
 * HOT PATH. Chooses the mark with which a Frond stream recognises a repeat beyond its duplicate
 * window. Only a generated ID gets one, because a publisher may use its own ID again.
 */
import {
  ageMark,
  FIRST_COPY,
  GENERATED_ID,
  NO_SPOOL,
  OWN_ID,
  OWN_ID_MARK,
  UNKNOWN_AGE_MARK,
} from "../../core/index.ts";
import type { SpoolQueue } from "../queue.ts";
import type { SpoolRecord } from "../record.ts";

const FIRST_CHARACTER = GENERATED_ID.charCodeAt(0);

/** `wasSent`: this run of the spool may have sent the message before. Returns "" for no mark. */
export function markOf(record: SpoolRecord, queue: SpoolQueue, wasSent: boolean): string {
  // In a chain, the previous spool has said what it knows about the ID.
  const earlier = record.addedBytes === 0 ? record.senderAge : (record.earlierAge ?? FIRST_COPY);
  if (record.addedBytes === 0 && (earlier === OWN_ID || earlier === NO_SPOOL))
    return mayLookGenerated(record) ? OWN_ID_MARK : "";
  if (record.seq <= queue.lastOfUnknownAge) return UNKNOWN_AGE_MARK;
  if (!wasSent && earlier === FIRST_COPY && record.seq > queue.lastOvertaken) return "";
  const age = queue.ageOf(record);
  // Reading the clock may have revealed a suspend.
  if (record.seq <= queue.lastOfUnknownAge) return UNKNOWN_AGE_MARK;
  return ageMark(age + Math.max(0, earlier));
}

function mayLookGenerated({ bytes, payloadStart, headerLength }: SpoolRecord): boolean {
  for (let at = payloadStart; at < payloadStart + headerLength; at++)
    if (bytes[at] === FIRST_CHARACTER) return true;
  return false;
}
