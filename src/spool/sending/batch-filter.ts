/**
 * HOT PATH. Tells which messages a batch can take. The batches' stream must have stored a message of
 * about their size, which matched the same subscriptions of the hub.
 */
import { latin1Bytes } from "../../core/index.ts";
import { type BatchAnswer, hasAt } from "../hub/publish-ack.ts";
import type { SpoolRecord } from "../record.ts";

/** Readings vary by a few digits, and each new size would send a round trip of them alone. */
const SIZE_MARGIN = 9 / 8;
const MAX_KEYS = 4096;
const MAX_WATCHED = 256;
const NEWLINE = 10;
const RESERVED = latin1Bytes("Nats-");
const ID = latin1Bytes("Nats-Msg-Id:");

/** Whether a message needs no answer of its own, and has an ID but no header that a stream could refuse. */
export function isPlain(record: SpoolRecord): boolean {
  const { bytes, payloadStart, headerLength } = record;
  // A long batch cannot carry the mark of a repeat.
  if (record.replyEnd !== 0 || (record.earlierAge ?? -1) >= 0) return false;
  if (headerLength === record.addedBytes) return true;
  const end = payloadStart + headerLength;
  let hasId = false;
  for (let at = payloadStart + 1; at < end; at++) {
    if (bytes[at - 1] !== NEWLINE || !hasAt(bytes, at, end, RESERVED)) continue;
    if (!hasAt(bytes, at, end, ID)) return false;
    hasId = true;
  }
  return hasId;
}

export class BatchFilter {
  /** The stream that has confirmed the link's first batch, or "". */
  stream = "";
  /** The largest size for a batch, by `Peer.interestKey`. It is -1 for another stream. */
  readonly #sizes = new Map<number, number>();
  readonly #watched = new Map<number, { readonly key: number; readonly size: number }>();

  get isEmpty(): boolean {
    return this.#sizes.size === 0;
  }

  isForeign(key: number): boolean {
    return this.#sizes.get(key) === -1;
  }

  accepts({ size }: SpoolRecord, key: number): boolean {
    return size <= (this.#sizes.get(key) ?? -1);
  }

  /** Whether only its size keeps a message out of batches, and `watch` has room for it. */
  isLarger({ size }: SpoolRecord, key: number): boolean {
    return size > (this.#sizes.get(key) ?? Infinity) && this.#watched.size < MAX_WATCHED;
  }

  /** The answer to this message will show whether similar ones are accepted. */
  watch(seq: number, size: number, key: number, isProbe = false): void {
    if (isProbe || this.#watched.size < MAX_WATCHED) this.#watched.set(seq, { key, size });
  }

  isWatching(seq: number): boolean {
    return this.#watched.has(seq);
  }

  answered(seq: number, { outcome, stream, isDuplicate }: BatchAnswer): void {
    const watched = this.#watched.get(seq);
    this.#watched.delete(seq);
    // A batch also acknowledges the repeat of a message that a cluster has yet to commit. Only a
    // newly stored message proves that all earlier ones are committed.
    if (watched === undefined || outcome !== "stream" || isDuplicate) return;
    if (this.#sizes.size === MAX_KEYS) this.#sizes.clear();
    const size = Math.max(
      Math.floor(SIZE_MARGIN * watched.size),
      this.#sizes.get(watched.key) ?? 0,
    );
    this.#sizes.set(watched.key, stream === this.stream ? size : -1);
  }

  /** Batches resume when the stream has stored another message. */
  clear(): void {
    for (const [key, size] of this.#sizes) if (size >= 0) this.#sizes.delete(key);
    this.#watched.clear();
  }
}
