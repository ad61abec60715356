/** Reads from a stream's settings and state whether it is worth sending a refused message again. */
import { latin1ToUtf8 } from "../../core/index.ts";
import { Patterns } from "../patterns.ts";
import type { SpoolRecord } from "../record.ts";
import type { StreamFacts } from "./stream-api.ts";

/** A stream stores at most this much beside a message's subject, headers and payload. */
const RECORD_BYTES = 34;

const sizeOf = (record: SpoolRecord): number =>
  record.size + record.subjectEnd - record.subjectStart;

/** What a stream that was full can take now. The spool sends no more than that before its next probe. */
export class StreamRoom {
  readonly #subjects: Patterns;
  readonly #maxBytes: number;
  #messages: number;
  #bytes: number;

  /** Null if the stream has no limit, or if a message may replace another one. */
  static of(facts: StreamFacts): StreamRoom | null {
    if ((facts.config.max_msgs_per_subject ?? 0) > 0) return null;
    const room = new StreamRoom(facts);
    return Math.min(room.#messages, room.#bytes) < Infinity ? room : null;
  }

  private constructor({ subjects, config, state, accountRoom }: StreamFacts) {
    const limitOf = (limit = 0): number =>
      config.discard === "new" && limit > 0 ? limit : Infinity;
    this.#subjects = new Patterns(subjects);
    this.#maxBytes = limitOf(config.max_bytes);
    this.#messages = limitOf(config.max_msgs) - (state.messages ?? 0);
    this.#bytes = Math.min(this.#maxBytes - (state.bytes ?? 0), accountRoom);
  }

  /** Counts a message that is to be sent. Returns false if it must wait for more room. */
  take(record: SpoolRecord): boolean {
    const size = sizeOf(record) + RECORD_BYTES;
    if (size >= this.#maxBytes || !this.#subjects.match(record)) return true;
    if (this.#messages <= 0 || size >= this.#bytes) return false;
    this.#messages--;
    this.#bytes -= size;
    return true;
  }
}

/** Whether the stream is certain to refuse the message. */
export function isFullFor(
  { config, state, maxMessageSize, accountRoom }: StreamFacts,
  record: SpoolRecord,
): boolean {
  if (config.sealed === true || record.size - record.idBytes > maxMessageSize) return true;
  if (sizeOf(record) > accountRoom) return true;
  if (config.discard !== "new") return false;
  const { max_msgs: maxMsgs = 0, max_bytes: maxBytes = 0, max_msgs_per_subject: each = 0 } = config;
  const ofSubject = state.subjects?.get(latin1ToUtf8(record.subject)) ?? 0;
  // At its own limit, a subject's new message replaces its oldest one, unless that is forbidden.
  if (each > 0 && ofSubject >= each) return config.discard_new_per_subject === true;
  if (maxMsgs > 0 && (state.messages ?? 0) >= maxMsgs) return true;
  // A message that would never fit must not keep smaller ones from being tried.
  const size = sizeOf(record);
  return size < maxBytes && (state.bytes ?? 0) + size >= maxBytes;
}

/** A text that changes when a refusal may have ended. Removals help only if the stream is at fault. */
export function conditionOf(
  { config, state, accountRoom }: StreamFacts,
  countsRemovals: boolean,
): string {
  const removed = countsRemovals ? (state.last_seq ?? 0) - (state.messages ?? 0) : 0;
  return `${JSON.stringify(config)} ${removed} ${accountRoom}`;
}
