/** Reads from a stream's settings and state whether it is worth sending a refused message again. */
import { latin1ToUtf8 } from "../../core/index.ts";
import type { SpoolRecord } from "../record.ts";
import type { StreamFacts } from "./stream-api.ts";

/** Whether the stream is certain to refuse the message. */
export function isFullFor(
  { config, state, maxMessageSize }: StreamFacts,
  record: SpoolRecord,
): boolean {
  if (config.sealed === true || record.size - record.addedBytes > maxMessageSize) return true;
  if (config.discard !== "new") return false;
  const { max_msgs: maxMsgs = 0, max_bytes: maxBytes = 0, max_msgs_per_subject: each = 0 } = config;
  const ofSubject = state.subjects?.get(latin1ToUtf8(record.subject)) ?? 0;
  // At its own limit, a subject's new message replaces its oldest one, unless that is forbidden.
  if (each > 0 && ofSubject >= each) return config.discard_new_per_subject === true;
  if (maxMsgs > 0 && (state.messages ?? 0) >= maxMsgs) return true;
  // A message that would never fit must not keep smaller ones from being tried.
  const size = record.size + record.subjectEnd - record.subjectStart;
  return size < maxBytes && (state.bytes ?? 0) + size >= maxBytes;
}

/** A text that changes when a refusal may have ended. Removals help only if the stream is at fault. */
export function conditionOf({ config, state }: StreamFacts, countsRemovals: boolean): string {
  const removed = countsRemovals ? (state.last_seq ?? 0) - (state.messages ?? 0) : 0;
  return `${JSON.stringify(config)} ${removed}`;
}
