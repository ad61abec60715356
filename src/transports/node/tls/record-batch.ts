/**
 * Joins the TLS records that arrive together into one chunk. HOT PATH (the TLS rows).
 *
 * Node reports each record separately. Passing them on one by one would cost an engine call and a
 * write to every receiver for each record. Node does not report the end of a read, so a batch is
 * delivered after the event loop's I/O phase, or earlier if other input follows. That wait would
 * add 8 % to a round trip, so a record that arrives alone is delivered at once.
 */
import { setImmediate } from "../../timers.ts";

const MAX_BATCH_BYTES = 256 * 1024;
/** The smallest header and authentication tag of a record, in any cipher suite. */
const MIN_RECORD_OVERHEAD = 21;

export interface RecordReader {
  /** The chunk is valid only during the call. */
  arrived(chunk: Uint8Array): void;
}

/** One batch serves all sockets of the thread. It is allocated for the first record. */
let batch: Uint8Array | null = null;
let length = 0;
/** The reader of the batch, or null if the batch is empty. */
let owner: RecordReader | null = null;
let isScheduled = false;

/** `encryptedBytes` is what the TCP socket has read since the reader's previous record. */
export function addRecord(reader: RecordReader, record: Uint8Array, encryptedBytes: number): void {
  const isAlone = reader !== owner && encryptedBytes <= record.length + 2 * MIN_RECORD_OVERHEAD;
  if (reader !== owner || length + record.length > MAX_BATCH_BYTES) deliverRecords();
  if (isAlone) return reader.arrived(record);
  (batch ??= new Uint8Array(MAX_BATCH_BYTES)).set(record, length);
  length += record.length;
  owner = reader;
  if (isScheduled) return;
  isScheduled = true;
  setImmediate(afterReads);
}

/** Delivers the batch, if any. Call this before any other socket event, to keep their order. */
export function deliverRecords(): void {
  if (owner === null || batch === null) return;
  const reader = owner;
  const chunk = batch.subarray(0, length);
  owner = null;
  length = 0;
  reader.arrived(chunk);
}

function afterReads(): void {
  isScheduled = false;
  deliverRecords();
}
