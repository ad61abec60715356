/**
 * How far an origin has been copied. The position is a note in the stream's store, so it survives
 * the removal of the copied messages. Copies that were written after the note carry the newer
 * position in their `Nats-Stream-Source` header, so a crash between the writes repeats nothing.
 *
 * A power failure can lose copies although later writes survive. The note therefore also has the
 * last position that was synced, and copying goes back to the first loss after it.
 */
import {
  json,
  effort,
  getHeader,
  latin1,
  latin1ToUtf8,
  omitEmpty,
  type Task,
} from "../../core/index.ts";
import { isValidName } from "../base/names.ts";
import { millisOf, parseTime } from "../base/time.ts";
import { SLICE_EFFORT } from "../base/worker.ts";
import { type MessageStore, MessageView } from "../store/index.ts";
import type { StreamSource } from "../stream/config.ts";
import { CopyTimes } from "./copy-times.ts";
import { History, type Stamp, type Verdict } from "./history.ts";
import { Origin } from "./origin.ts";
import { consumerName } from "./consumer-name.ts";
import type { NamedTarget, SourcingTarget } from "./target.ts";

const { int, readStruct, string, struct, uint64 } = json;

export const SOURCE_HEADER = "Nats-Stream-Source";
/** The oldest headers are a delivery's reply subject, which does not show the origin's domain. */
const ACK_PREFIX = "$JS.ACK.";
const VERSION = 1;

export interface Position {
  /** The last sequence of the origin that needs no copy; 0 if nothing was seen yet. */
  seq: number;
  /** Changes when the origin is deleted and created again; "" if unknown. */
  identity: string;
  /** The time to start from while `seq` is 0; "" for none. */
  since: string;
  /** The name of the consumer at the origin; "" if none was chosen yet. */
  consumer: string;
  /** What the origin has last set up; "" if unknown. A durable consumer waits for confirmations. */
  consumerKind: "durable" | "ephemeral" | "";
  /** It reaches beyond `seq` while a source looks through an origin that has gone back. */
  history: History;
  /** Empty for a mirror, whose messages have the origin's times. */
  times: CopyTimes;
  /** Why a mirror has stopped, as a check has found it; "" if it follows its origin. */
  divergence: "forked" | "behind" | "";
  /** The latest checkpoint that is known to be on the disk, and the one that waits for a sync. */
  synced: Checkpoint;
  unsynced: Checkpoint | null;
  /** Copies that survived behind a loss and will be replaced: own sequence by origin sequence. */
  readonly superseded: Map<number, number>;
}

/** The origin was copied up to `seq` when the stream's own last sequence was `at`. */
interface Checkpoint {
  readonly seq: number;
  readonly at: number;
  /** No copy up to this own sequence was waiting to be replaced. */
  readonly settled: number;
}

export function newPosition(seq: number, at: number): Position {
  const texts = {
    identity: "",
    since: "",
    consumer: "",
    consumerKind: "",
    divergence: "",
  } as const;
  return {
    ...texts,
    ...settledAt(seq, at),
    history: History.parse(undefined, seq),
    times: new CopyTimes(),
  };
}

function settledAt(seq: number, at: number) {
  const superseded = new Map<number, number>();
  return { seq, synced: { seq, at, settled: at }, unsynced: null, superseded };
}

/** The origin has gone back, so a source continues after an earlier sequence. Its copies stay. */
export function returnTo(store: MessageStore, position: Position, seq: number): void {
  Object.assign(position, settledAt(seq, store.lastSeq));
}

/** Judges a message whose sequence the follower has passed. A mirror knows the exact times of those that it holds. */
export function judge(
  store: MessageStore,
  origin: Origin,
  { history }: Position,
  message: Stamp,
): Verdict {
  const own = origin.kind === "mirror" ? store.timeAt(message.seq) : null;
  if (own !== null) return millisOf(own) === message.time ? "copied" : "new";
  // A source would rather copy a restored stream again than skip a message of a new one.
  if (origin.kind === "source" && history.isDoubted && !history.isEnd(message)) return "new";
  return history.judge(message);
}

/** Follows the store's syncs. Returns whether the synced checkpoint has moved. */
export function advanceCheckpoint(store: MessageStore, position: Position): boolean {
  const before = position.synced;
  const waiting = position.unsynced;
  if (waiting !== null && waiting.at > store.syncedSeq) return false;
  position.synced = waiting ?? before;
  position.unsynced = null;
  if (position.seq !== position.synced.seq) {
    const { seq, superseded } = position;
    for (const old of superseded.keys()) if (old <= seq) superseded.delete(old);
    const settled = superseded.size === 0 ? store.lastSeq : position.synced.settled;
    const current = { seq, at: store.lastSeq, settled };
    if (current.at <= store.syncedSeq) position.synced = current;
    else position.unsynced = current;
  }
  return position.synced !== before;
}

const NOTE = struct("source position", {
  version: int,
  seq: uint64,
  identity: string,
  since: string,
  consumer: string,
  consumer_kind: string,
  history: string,
  divergence: string,
  /** The stream's own last sequence when the note was written. */
  written_at: uint64,
  synced: struct("checkpoint", { seq: uint64, at: uint64, settled: uint64 }),
});

const noteKey = (key: string): string => `source ${key}`;

/** `isFinal`: no further save may follow. */
export function savePosition(
  store: MessageStore,
  key: string,
  position: Position,
  isFinal = false,
): void {
  advanceCheckpoint(store, position);
  position.times.save(store, key, isFinal || position.consumerKind === "durable");
  const { seq, identity, since, consumer, synced } = position;
  const written_at = store.lastSeq;
  const note = { version: VERSION, seq, identity, since, consumer, written_at, synced };
  const history = position.history.toString();
  const compared = {
    consumer_kind: position.consumerKind,
    history,
    divergence: omitEmpty(position.divergence),
  };
  store.setNote(noteKey(key), JSON.stringify({ ...note, ...compared }));
}

export function forgetPosition(store: MessageStore, key: string): void {
  store.setNote(noteKey(key), null);
  CopyTimes.forget(store, key);
}

/** A source's key and notes, for a backup. */
export function exportPosition(store: MessageStore, key: string, position: Position): string[] {
  savePosition(store, key, position, true);
  return [key, store.getNote(noteKey(key)) ?? "", ...CopyTimes.texts(store, key)];
}

/** Writes the results of `exportPosition` into a restored stream. Throws a `SyntaxError` if one is malformed. */
export function restorePositions(
  store: MessageStore,
  target: NamedTarget,
  sources: readonly StreamSource[],
  exported: readonly (readonly string[])[],
): void {
  const origins = sources.map((config) => new Origin("source", config));
  const byKey = new Map(origins.map((origin) => [origin.key, origin]));
  for (const [key = "", note = "", ...times] of exported) {
    const origin = byKey.get(key);
    if (origin === undefined) continue;
    const position = readNote(note)?.position;
    // These texts become parts of subjects and headers.
    const isSound =
      position !== undefined &&
      isValidName(position.consumer) &&
      /^[!-~]{0,256}$/.test(position.identity) &&
      (position.since === "" || parseTime(position.since) !== null);
    if (!isSound) throw new SyntaxError("invalid position of a source");
    // In another account or domain, the stream would share the consumer with the original.
    const ownNames = [false, true].map((isRepeated) => consumerName(target, origin, isRepeated));
    if (!ownNames.includes(position.consumer)) position.consumer = position.consumerKind = "";
    returnTo(store, position, position.seq);
    position.times = CopyTimes.parse(times);
    position.times.markUnsaved();
    savePosition(store, key, position, true);
  }
}

/** Records a position that nats-server kept for the source with this `iname`. */
export function saveImportedPosition(
  store: MessageStore,
  iname: string,
  seq: number,
  identity: string,
): void {
  savePosition(store, iname, { ...newPosition(seq, store.lastSeq), identity });
}

/** The stored position of an origin; null if it was never used. */
export function* loadPosition(
  target: SourcingTarget,
  origin: Origin,
  copies: NewestCopies,
): Task<Position | null> {
  const { store } = target;
  const note = readNote(store.getNote(noteKey(origin.key)));
  if (origin.kind === "mirror") {
    if (note === null && store.lastSeq === 0) return null;
    return mirrorPosition(target, note?.position ?? newPosition(0, store.lastSeq));
  }
  const writtenAt = note?.writtenAt ?? 0;
  const newest = yield* copies.find(origin, writtenAt);
  if (note === null && newest === undefined) return null;
  const position = note?.position ?? newPosition(newest?.seq ?? 0, store.lastSeq);
  position.times = CopyTimes.parse(CopyTimes.texts(store, origin.key));
  position.seq = newest?.seq ?? position.seq;
  position.identity = newest?.identity || position.identity;
  if (newest !== undefined) {
    position.history.cutAfter(newest.seq - 1);
    position.history.addUntimed(newest.seq);
  }
  const lostAt = firstLoss(store, position);
  if (lostAt <= (newest?.at ?? writtenAt)) goBack(store, origin, position, lostAt);
  if (position.synced.settled < position.synced.at) findSuperseded(target, origin, position);
  return position;
}

/** A mirror has its origin's sequences, so it gives up what follows a loss and fetches it again. */
function mirrorPosition(target: SourcingTarget, position: Position): Position {
  const lostAt = firstLoss(target.store, position);
  if (lostAt !== Infinity) target.rewind(lostAt - 1);
  const { store } = target;
  const { history } = position;
  if (history.end > store.lastSeq) history.cutAfter(store.lastSeq);
  // The note of a mirror is older than its last messages, which have the origin's times.
  const last = store.previousSeq(null, store.lastSeq);
  const time = last > (history.newest?.seq ?? 0) ? store.timeAt(last) : null;
  if (time !== null) {
    history.addUntimed(last - 1);
    history.add(last, millisOf(time));
  }
  if (store.lastSeq > Math.max(position.seq, last)) history.addUntimed(store.lastSeq);
  return { ...position, seq: store.lastSeq };
}

/** The first sequence after the synced checkpoint that the store has lost, or Infinity. */
function firstLoss(store: MessageStore, { synced }: Position): number {
  const lost = store.lost?.msgs ?? [];
  return lost.reduce((first, seq) => (seq > synced.at ? Math.min(first, seq) : first), Infinity);
}

/** Everything after the loss is copied again, so that the copies stay in the origin's order. */
function goBack(store: MessageStore, origin: Origin, position: Position, lostAt: number): void {
  const { synced } = position;
  position.seq = synced.seq;
  for (const { seq, at } of copiesOf(store, origin, synced.at)) {
    if (at > lostAt) continue;
    position.seq = seq;
    break;
  }
  position.history.cutAfter(position.seq);
  position.synced = { seq: position.seq, at: store.lastSeq, settled: synced.settled };
}

/** Notes the copies that will be made again, and removes those that were made twice already. */
function findSuperseded(target: SourcingTarget, origin: Origin, position: Position): void {
  const seen = new Set<number>();
  for (const { seq, at } of copiesOf(target.store, origin, position.synced.settled)) {
    if (seen.has(seq)) target.remove(at);
    else if (seq > position.seq) position.superseded.set(seq, at);
    seen.add(seq);
  }
}

/** A stored message that came from a source: `seq` is the origin's sequence and `at` its own. */
interface Copy {
  readonly key: string;
  readonly seq: number;
  readonly at: number;
  readonly identity: string;
  /** The subject at the origin. Older headers lack it. */
  readonly subject: string | undefined;
}

/** Finds the newest copy of each source. All sources of a stream share one backward scan. */
export class NewestCopies {
  readonly #store: MessageStore;
  readonly #byKey = new Map<string, Copy>();
  /** The messages above this sequence have been read. */
  #unreadThrough: number;

  constructor(store: MessageStore) {
    this.#store = store;
    this.#unreadThrough = store.lastSeq;
  }

  /** Undefined if the source has no copy above the sequence `after`. */
  *find(origin: Origin, after: number): Task<Copy | undefined> {
    const [known] = keysOf(origin)
      .flatMap((key) => this.#byKey.get(key) ?? [])
      .sort((a, b) => b.at - a.at);
    if (known !== undefined) return known.at > after ? known : undefined;
    for (const copy of copiesBetween(this.#store, after, this.#unreadThrough)) {
      if (copy === null) {
        yield;
        continue;
      }
      this.#unreadThrough = copy.at - 1;
      if (!this.#byKey.has(copy.key)) this.#byKey.set(copy.key, copy);
      if (isCopyOf(copy, origin)) return copy;
    }
    this.#unreadThrough = Math.min(this.#unreadThrough, after);
    return undefined;
  }
}

/** The keys that the headers of a source's copies can have, from the newest form to the oldest. */
const keysOf = (origin: Origin): string[] => [
  origin.key,
  origin.qualifiedName,
  ACK_PREFIX + origin.config.name,
];

export function isCopyOf({ key }: Copy, origin: Origin): boolean {
  return keysOf(origin).includes(key);
}

/** The stored copies of a source above the sequence `after`, newest first. */
function* copiesOf(store: MessageStore, origin: Origin, after: number): Generator<Copy> {
  for (const copy of copiesBetween(store, after, store.lastSeq)) {
    if (copy !== null && isCopyOf(copy, origin)) yield copy;
  }
}

/** Yields null at intervals, so that a task can pause. */
export function* copiesBetween(
  store: MessageStore,
  after: number,
  through: number,
): Generator<Copy | null> {
  let spent = 0;
  const view = new MessageView();
  for (let at = through + 1; at > 1 && (at = store.previousSeq(null, at - 1)) > after;) {
    const hasHeaders = store.hasHeaders(at);
    spent += hasHeaders ? 32 + (store.sizeAt(at) >> 5) : 1;
    const copy = hasHeaders && store.load(at, view) ? sourceOf(view) : null;
    if (copy !== null) yield { ...copy, at };
    if (spent < SLICE_EFFORT) continue;
    effort.steps += spent;
    spent = 0;
    yield null;
  }
}

function readNote(text: string | null): { position: Position; writtenAt: number } | null {
  const note = text === null ? null : readStruct(text, NOTE);
  if (note?.ok !== true || note.value.version !== VERSION) return null;
  const { seq = 0, identity = "", since = "", consumer = "" } = note.value;
  const { at = 0, settled = 0 } = note.value.synced ?? {};
  const synced = { seq: note.value.synced?.seq ?? 0, at, settled };
  const { consumer_kind: kind, divergence } = note.value;
  const position: Position = {
    ...newPosition(seq, 0),
    identity,
    since,
    consumer,
    synced,
    consumerKind: kind === "durable" || kind === "ephemeral" ? kind : "",
    history: History.parse(note.value.history, seq),
    divergence: divergence === "forked" || divergence === "behind" ? divergence : "",
  };
  return { position, writtenAt: note.value.written_at ?? 0 };
}

/** Reads every form of the header that nats-server has written. Older ones name only the stream. */
export function sourceOf(view: MessageView): Omit<Copy, "at"> | null {
  if (view.headerStart === view.headerEnd) return null;
  const value = getHeader(
    latin1(view.headerBytes, view.headerStart, view.headerEnd),
    SOURCE_HEADER,
  );
  if (value === undefined) return null;
  const text = latin1ToUtf8(value);
  const isAckSubject = text.startsWith(ACK_PREFIX);
  const fields = text.split(isAckSubject ? "." : " ");
  const [name = "", seq, filter, destination, subject, identity = ""] = isAckSubject
    ? [`${ACK_PREFIX}${fields[2]}`, fields[5]]
    : fields;
  if (!/^\d{1,15}$/.test(seq ?? "")) return null;
  const key = destination === undefined ? name : `${name} ${filter} ${destination}`;
  return { key, seq: Number(seq), identity, subject };
}
