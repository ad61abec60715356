/** Keeps the roster in a record log, as one JSON record for each device. See docs/internals/formats.md. */
import { json, type Millis, utf8Bytes } from "../../core/index.ts";
import { HUB_CRASHED, LEFT_MEMBER } from "../../monitoring/index.ts";
import {
  type Disk,
  Log,
  RecordView,
  StorageError,
  type StorageHost,
  textOf,
} from "../../storage/index.ts";
import { RosterEntry } from "./entry.ts";

const { bool, int, listOf, readStruct, string, struct } = json;

const FORMAT_VERSION = 1;
const LOG_FOLDER = "devices";
/** The note with the last date at which the server is known to have run. */
const RUNNING_NOTE = "running";
/** The note with the other cluster members that keep a roster. */
const MEMBERS_NOTE = "members";
const SYNC_INTERVAL: Millis = 10_000;
const SEGMENT_BYTES = 2 ** 20;

const TEXTS = {
  accountName: string,
  login: string,
  identity: string,
  serverId: string,
  server: string,
  ip: string,
  version: string,
  closeReason: string,
  refusal: string,
};
const NUMBERS = {
  port: int,
  firstSeen: int,
  lastSeen: int,
  since: int,
  refusedAt: int,
  reconnects: int,
  inMsgs: int,
  inBytes: int,
  outMsgs: int,
  outBytes: int,
  jwtExpires: int,
  certExpires: int,
};
const FIELDS = Object.keys({ ...TEXTS, ...NUMBERS }) as (keyof (typeof TEXTS & typeof NUMBERS))[];
const HEAD = struct("head", { format: int });
const MEMBERS = struct("members", { format: int, names: listOf(string) });
const RECORD = struct("device", {
  format: int,
  account: string,
  name: string,
  online: bool,
  ...TEXTS,
  ...NUMBERS,
});

export class RosterStore {
  readonly log: Log;

  /** Throws a `StorageError` if the log cannot be opened. */
  constructor(disk: Disk, host: StorageHost) {
    this.log = new Log({
      disk,
      host,
      folder: LOG_FOLDER,
      label: "the roster",
      syncInterval: SYNC_INTERVAL,
      segmentBytes: SEGMENT_BYTES,
    });
  }

  /**
   * The stored entries, oldest first. A crash can leave two of one device. Throws a `StorageError`
   * for a newer format, and skips a record that is malformed.
   */
  *read(): Iterable<RosterEntry> {
    const { log } = this;
    const running = Number(log.getNote(RUNNING_NOTE)) || 0;
    const view = new RecordView();
    for (let seq = log.index.next(1); seq !== 0; seq = log.index.next(seq + 1)) {
      if (!log.read(seq, view)) continue;
      const entry = decode(textOf(view.bytes.subarray(view.start, view.end)), running);
      if (entry === null) continue;
      entry.seq = seq;
      yield entry;
    }
  }

  /** Replaces the entry's record. */
  write(entry: RosterEntry): void {
    const { account, name, links, member, seq } = entry;
    const record: Record<string, unknown> = { format: FORMAT_VERSION, account, name };
    if (links.length > 0 || member !== "") record["online"] = true;
    for (const field of FIELDS) if (entry[field]) record[field] = entry[field];
    entry.seq = this.log.append(utf8Bytes(JSON.stringify(record)));
    if (seq !== 0) this.log.remove(seq);
  }

  remove({ seq }: RosterEntry): void {
    if (seq !== 0) this.log.remove(seq, true);
  }

  readMembers(): string[] {
    const read = readStruct(this.log.getNote(MEMBERS_NOTE) ?? "", MEMBERS);
    return read.ok && read.value.format === FORMAT_VERSION ? [...(read.value.names ?? [])] : [];
  }

  writeMembers(names: readonly string[]): void {
    this.log.setNote(MEMBERS_NOTE, JSON.stringify({ format: FORMAT_VERSION, names }));
  }

  /** After a crash, the devices that were online count as last seen at this date. */
  noteRunning(date: number): void {
    this.log.setNote(RUNNING_NOTE, String(date));
  }
}

function decode(text: string, running: number): RosterEntry | null {
  const read = readStruct(text, RECORD);
  const head = read.ok ? read : readStruct(text, HEAD);
  if (head.ok && (head.value.format ?? 0) > FORMAT_VERSION)
    throw new StorageError("version", "it was written by a newer Frond");
  if (!read.ok) return null;
  const { format, account, name, online, ...fields } = read.value;
  if (format !== FORMAT_VERSION || !account || !name) return null;
  const entry = Object.assign(new RosterEntry(account, name), fields);
  if (online === true) {
    if (entry.server === "") entry.lastSeen = Math.max(entry.lastSeen, running);
    entry.closeReason = entry.server === "" ? HUB_CRASHED : LEFT_MEMBER;
    entry.since = entry.lastSeen;
  }
  return entry;
}
