/** The limits on a stream's message count, size and history per subject. */
import { type Latin1, latin1Bytes, type Task } from "../../core/index.ts";
import { StepMeter } from "../store/index.ts";
import type { RemovalReason } from "./attachments.ts";
import type { BulkRemovals } from "./bulk-removals.ts";
import type { StreamContext } from "./context.ts";
import type { Shares } from "./owners/shares.ts";

export interface LimitedStream extends StreamContext {
  readonly removals: BulkRemovals;
  readonly shares: Shares | null;
}

/** A publish removes this many messages itself, and leaves the others to a task. */
const MAX_DIRECT_REMOVALS = 16;
const EVICTED_NOTE = "evicted-early";

function exceeds(value: number, limit: number): boolean {
  return limit > 0 && value > limit;
}

/** HOT PATH. Takes one step of eviction if the stream exceeds `max_msgs` or `max_bytes`. */
function removeExcess(stream: LimitedStream): boolean {
  const { store, config } = stream;
  // Such a stream refuses new messages instead, also after its limits were lowered.
  if (config.discard === "new") return false;
  const isTooLarge = exceeds(store.bytes, config.max_bytes);
  if (!isTooLarge && !exceeds(store.messages, config.max_msgs)) return false;
  const limit = isTooLarge ? config.max_bytes : config.max_msgs;
  return evictOne(stream, isTooLarge ? "bytes" : "messages", limit);
}

/** HOT PATH. An owner that holds over half of the limit loses its messages first. */
function evictOne(stream: LimitedStream, measure: "bytes" | "messages", limit: number): boolean {
  if (stream.shares?.evict(measure, limit) === true) return true;
  return stream.remove(stream.store.firstSeq, "limits");
}

/** HOT PATH. Removes the oldest messages until `max_msgs` and `max_bytes` hold. */
export function enforceTotals(stream: LimitedStream): void {
  for (let i = 0; i < MAX_DIRECT_REMOVALS; i++) if (!removeExcess(stream)) return;
  const { removals } = stream;
  if (removals.isTrimming) return;
  removals.isTrimming = true;
  removals.add(trimTotals(stream));
}

function* trimTotals(stream: LimitedStream): Task {
  const meter = new StepMeter();
  while (!stream.isStopped && removeExcess(stream)) if (meter.isSpent()) yield;
  stream.removals.isTrimming = false;
}

/** The number of messages that the stream has ever evicted below its limits. */
export const evictedEarly = ({ store }: StreamContext): number =>
  Number(store.getNote(EVICTED_NOTE));

/** The used part of `max_bytes` or `max_msgs`, or 0 if the stream does not evict at either. */
export function limitShare({ config, store }: StreamContext): number {
  if (config.discard !== "old" || config.retention !== "limits") return 0;
  const share = (value: number, limit: number): number => (limit > 0 ? value / limit : 0);
  return Math.max(share(store.bytes, config.max_bytes), share(store.messages, config.max_msgs));
}

/** A stream evicts early only while its messages and index take more than its messages would at its limits. */
function mayEvictEarly(stream: LimitedStream, overhead: number): boolean {
  return !stream.isStopped && stream.store.messages > 1 && limitShare(stream) * (1 + overhead) > 1;
}

/** Evicts up to this many messages below the limits, because the disk has no room for the index. */
export function evictEarly(stream: LimitedStream, messages: number, overhead: number): void {
  const { removals } = stream;
  if (removals.isTrimming) return;
  if (messages === 0 || !mayEvictEarly(stream, overhead)) {
    // Without a failure, an eviction may be about to free the space.
    if (stream.store.failure?.code !== "full") return;
    return stream.warnRarely(
      `JetStream stream '${stream.label}' keeps its messages and refuses new ones, because the disk is full. Free disk space, or purge old messages and lower the stream's max_bytes`,
    );
  }
  removals.isTrimming = true;
  removals.add(evictMany(stream, messages, overhead));
}

function* evictMany(stream: LimitedStream, messages: number, overhead: number): Task {
  const { store } = stream;
  const meter = new StepMeter();
  let evicted = 0;
  while (evicted < messages && mayEvictEarly(stream, overhead)) {
    const before = store.messages;
    if (!evictOne(stream, "bytes", store.bytes)) break;
    evicted += before - store.messages;
    if (meter.isSpent()) yield;
  }
  if (evicted > 0 && !stream.isStopped) {
    store.setNote(EVICTED_NOTE, String(evictedEarly(stream) + evicted));
    stream.warnRarely(
      `JetStream stream '${stream.label}' evicts messages before its limit, because neither the disk nor memory has room for its index`,
    );
  }
  yield* trimTotals(stream);
}

/** Removes the oldest message of a subject if it is below `end` and more than `keep` exist. */
function removeOldest(
  stream: LimitedStream,
  subject: Uint8Array,
  keep: number,
  end: number,
  reason: RemovalReason,
): boolean {
  const { store } = stream;
  const handle = store.findSubject(subject, 0, subject.length);
  if (stream.isStopped || handle === 0 || store.subjectCount(handle) <= keep) return false;
  const seq = store.subjectFirstSeq(handle);
  return seq < end && stream.remove(seq, reason);
}

/** Removes the messages of one subject that are below a sequence. */
export function rollUpSubject(stream: LimitedStream, subject: Uint8Array, end: number): void {
  for (let i = 0; i < MAX_DIRECT_REMOVALS; i++) {
    if (!removeOldest(stream, subject, 0, end, "rollup")) return;
  }
  stream.removals.add(rollUpRest(stream, new Uint8Array(subject), end), subject.length);
}

function* rollUpRest(stream: LimitedStream, subject: Uint8Array, end: number): Task {
  const meter = new StepMeter();
  while (removeOldest(stream, subject, 0, end, "rollup")) if (meter.isSpent()) yield;
}

/** Applies every limit to what is stored, after a start or an update. */
export function* enforceAllLimits(stream: LimitedStream): Task {
  const history = stream.config.max_msgs_per_subject;
  if (history > 0 && stream.store.messages > stream.store.numSubjects) {
    const overfull: Latin1[] = [];
    yield* stream.store.eachSubject(null, (subject, count) => {
      if (count > history) overfull.push(subject);
    });
    const meter = new StepMeter();
    for (const subject of overfull) {
      const bytes = latin1Bytes(subject);
      while (removeOldest(stream, bytes, history, Infinity, "limits")) if (meter.isSpent()) yield;
    }
  }
  yield* trimTotals(stream);
}
