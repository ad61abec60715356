/**
 * Stores the IDs of the messages that leave a work queue, because a start cannot read those from the
 * queue: those within the duplicate window, and a spool's until their run is saved.
 *
 * An ID is stored when its message is removed. If it were stored sooner, it could survive a power failure
 * without its message, and the publisher's retry would be dropped. The IDs go into a journal, and the
 * removal is written only when that is synced.
 */
import {
  latin1,
  type Latin1,
  latin1Bytes,
  messageOf,
  type Millis,
  wallTime,
} from "../../../core/index.ts";
import type { Prerequisite } from "../../../storage/index.ts";
import type { Timer } from "../../base/host.ts";
import { type Journal, MessageView } from "../../store/index.ts";
import type { StreamContext } from "../context.ts";
import { keyOf } from "./id-window.ts";

/** The name of the journal and of the note. */
const NAME = "ids";
const VERSION = "1";
/** Removals share one sync of the journal for this long. After a crash, the consumers' state repeats them. */
const REMOVAL_DELAY: Millis = 5000;
/** The journal has an older and a newer part. When the newer one reaches this size, the older one is deleted. */
const MAX_PART_BYTES = 16 * 1024 * 1024;
const NO_BYTES = new Uint8Array(0);

interface Stamp {
  readonly seq: number;
  readonly time: number;
}

interface Part {
  /** The journal's sequence of its last entry. */
  last: number;
  bytes: number;
  /** The message whose ID expires last; null if the part is empty. */
  newest: Stamp | null;
}

type Entry = [seq: number, time: number, subject: Latin1, id: Latin1];

const emptyPart = (): Part => ({ last: 0, bytes: 0, newest: null });

export class DepartedIds {
  readonly #stream: StreamContext;
  readonly #isExpired: (message: Stamp) => boolean;
  /** Undefined until it is needed, and null if it cannot be opened. */
  #journal: Journal | null | undefined;
  #older = emptyPart();
  #newer = emptyPart();
  readonly #timer: Timer;
  #isNoteSynced = false;

  /** An ID that `isExpired` need not be stored. */
  constructor(stream: StreamContext, isExpired: (message: Stamp) => boolean) {
    this.#stream = stream;
    this.#isExpired = isExpired;
    this.#timer = stream.host.timer(() => this.#recordRemovals());
  }

  /** Visits the IDs, also expired ones. The view has the message's sequence, time and subject. */
  read(visit: (id: Latin1, view: MessageView) => void): void {
    // 2.0.0 has put its newest entries into the note.
    const [version, ...noted] = this.#stream.store.getNote(NAME)?.split("\n") ?? [];
    if (version !== VERSION) return;
    const stored = this.#guarded(() => this.#open()?.read()) ?? [];
    const texts = stored.map((bytes): string => latin1(bytes, 0, bytes.length));
    const lacking = noted.filter((text) => !texts.includes(text));
    const view = new MessageView();
    for (const text of [...texts, ...lacking]) {
      const [seq, time, subject, id] = JSON.parse(text) as Entry;
      Object.assign(view, { seq, time: wallTime(time) }).set(latin1Bytes(subject), null, NO_BYTES);
      visit(id, view);
      if (this.#isExpired(view)) continue;
      if (lacking.includes(text)) this.#append(text);
      this.#count(view, text);
    }
  }

  /** Call it right before the message is removed. Returns what the removal must wait for. */
  add(id: Latin1, view: MessageView): Prerequisite | null {
    if (this.#isExpired(view)) return null;
    const { store, options } = this.#stream;
    const text = JSON.stringify([view.seq, view.time, view.subject(), keyOf(id)]);
    this.#append(text);
    this.#count(view, text);
    if (store.getNote(NAME) === null) store.setNote(NAME, VERSION);
    if (this.#newer.bytes > MAX_PART_BYTES) this.#dropOlder();
    if (!this.#timer.isSet)
      this.#timer.set(options.syncsFirst && this.#stream.keepsAcks ? REMOVAL_DELAY : 0);
    return this.#whenSaved;
  }

  stop(): void {
    this.#timer.clear();
  }

  /** Deletes the parts whose IDs have all expired. */
  sweep(): void {
    const hasExpired = ({ newest }: Part): boolean => newest === null || this.#isExpired(newest);
    while ((this.#older.newest ?? this.#newer.newest) !== null && hasExpired(this.#older))
      this.#dropOlder();
  }

  #append(text: string): void {
    this.#open()?.append(latin1Bytes(text), 0, text.length);
  }

  #count({ seq, time }: Stamp, text: string): void {
    const part = this.#newer;
    part.last = this.#journal?.lastSeq ?? 0;
    part.bytes += text.length;
    if (seq > (part.newest?.seq ?? 0)) part.newest = { seq, time };
  }

  #dropOlder(): void {
    if (this.#older.last > 0) this.#journal?.removeBelow(this.#older.last + 1);
    this.#older = this.#newer;
    this.#newer = emptyPart();
  }

  #recordRemovals(): void {
    this.#stream.store.recordDeferred((error) => {
      if (error !== null && !this.#stream.isStopped) this.#timer.set(REMOVAL_DELAY);
    });
  }

  /** A sync interval also applies to the IDs. */
  readonly #whenSaved: Prerequisite = (done) => {
    const { options, store } = this.#stream;
    const journal = this.#open();
    if (journal === null) done(null);
    else if (!options.syncsFirst) journal.whenCommitted(done);
    else if (this.#isNoteSynced) journal.sync(done);
    else
      store.sync((error) => {
        this.#isNoteSynced = error === null;
        journal.sync((other) => done(error ?? other));
      });
  };

  #open(): Journal | null {
    if (this.#journal === undefined)
      this.#journal = this.#guarded(() => this.#stream.store.openJournal(NAME));
    return this.#journal;
  }

  /** Without the journal the queue still works, and a retry after a restart may be stored again. */
  #guarded<T>(use: () => T): T | null {
    try {
      return use();
    } catch (cause) {
      const { host, label } = this.#stream;
      host.log("warn", `Stream '${label}' cannot read its stored message IDs: ${messageOf(cause)}`);
      return null;
    }
  }
}
