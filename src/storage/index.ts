/** A log store over a small disk interface. It knows no platform and no protocol. */
export { ByteReader, ByteWriter, Copier, MalformedError, textOf, viewOf } from "./bytes.ts";
export { openDataKey } from "./data-key.ts";
export {
  FailedSync,
  isUnreadable,
  isUntried,
  isBadSector,
  isItemFault,
  onDiskFailure,
  SetupError,
  startOrFail,
  StorageError,
  succeeds,
  type Completion,
  type Disk,
  type ReadCompletion,
  type StorageHost,
  UnopenedFile,
} from "./disk.ts";
export {
  HEADER_BYTES as FRAME_HEADER_BYTES,
  MAX_RECORD_BYTES,
  NOTE as FRAME_NOTE,
  RECORD as FRAME_RECORD,
} from "./frame.ts";
export { DEFAULT_EXPIRY_DELAY, LateStart } from "./late-start.ts";
export { Log } from "./log.ts";
export { DATES_NOTE, EARLIEST_DATE, LogClock, type DatedRecords } from "./log-clock.ts";
export type { LogIndex } from "./log-index.ts";
export type { LogOptions, LogOwner, Retention } from "./log-state.ts";
export { notesInMark } from "./mark.ts";
export { MemoryDisk } from "./memory/memory-disk.ts";
export { StandInDisk } from "./memory/stand-in-disk.ts";
export { folderName, isFolderName, nameOfFolder } from "./folder-names.ts";
export type { Cipher, Encryption } from "./pack.ts";
export type { Wake } from "./read/read-queue.ts";
export { readOnly } from "./read-only-disk.ts";
export { RecordView } from "./read/segment-reader.ts";
export { MARK_FILE, OWNER_COLUMN, Segment } from "./segment.ts";
export {
  pause,
  readFile,
  readHint,
  replaceFile,
  runBlocking,
  runSteps,
  type Steps,
} from "./steps.ts";
export type { Prerequisite } from "./space/deferred-removals.ts";
export type { KeptRange } from "./space/kept-records.ts";
export { SimulatedDisk } from "./memory/simulated-disk.ts";
export { type ScannedFrame, Scanner } from "./read/segment-scan.ts";
export { SavedIndex } from "./tables/saved-index.ts";
export { TableCache } from "./tables/table-cache.ts";
export type { RowFiller, SavedState, TableOwner } from "./tables/table-owner.ts";
