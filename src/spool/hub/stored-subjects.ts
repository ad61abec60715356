/** The subjects that a stream at the hub is known to store. Notes of the log keep them. */
import { isSubset, type Latin1 } from "../../core/index.ts";
import type { Log } from "../../storage/index.ts";
import { Patterns } from "../patterns.ts";

/** `listed` subjects come from the hub's JetStream API, `acked` ones from an acknowledgement. */
type Source = "listed" | "acked";
/** Each segment of the log repeats the notes. */
const MAX_NOTE_BYTES = 16 * 1024;

export class StoredSubjects {
  all: Patterns;
  readonly #log: Log;

  constructor(log: Log) {
    this.#log = log;
    this.all = this.#read();
  }

  of(source: Source): Latin1[] {
    return (this.#log.getNote(`streams.${source}`)?.split(" ") ?? []) as Latin1[];
  }

  /** Returns false if there is no room for the subject. */
  add(source: Source, subject: Latin1): boolean {
    const known = this.of(source);
    if (known.includes(subject)) return true;
    if (known.join(" ").length + subject.length > MAX_NOTE_BYTES) return false;
    this.#set(source, [...known, subject]);
    // The API also tells when a stream is deleted, so a listed subject replaces acked ones.
    this.remove(
      "acked",
      (one) => isSubset(one, subject) && (source === "listed" || one !== subject),
    );
    return true;
  }

  remove(source: Source, isRemoved: (subject: Latin1) => boolean): void {
    this.#set(
      source,
      this.of(source).filter((one) => !isRemoved(one)),
    );
  }

  /** Removes the entries that cover the subject, and returns them. */
  forget(source: Source, subject: Latin1): Latin1[] {
    const covering = this.of(source).filter((one) => isSubset(subject, one));
    if (covering.length > 0) this.remove(source, (one) => covering.includes(one));
    return covering;
  }

  clear(): void {
    this.#set("listed", []);
    this.#set("acked", []);
  }

  #set(source: Source, subjects: readonly Latin1[]): void {
    this.#log.setNote(`streams.${source}`, subjects.join(" ") || null);
    this.all = this.#read();
  }

  #read(): Patterns {
    return new Patterns([...this.of("listed"), ...this.of("acked")]);
  }
}
