/** HOT PATH. A set of the hub's subscriptions, of which a hub with many sites may have thousands. */
import { type Latin1, Sublist } from "../../../core/index.ts";
import { Patterns, type Subjected, subjectOf } from "../../patterns.ts";

/** Up to this many are matched one by one, which creates no string. */
const MAX_LISTED = 16;
const MAX_SUBSCRIPTIONS = 65_536;

export class Subscriptions {
  readonly #sublist = new Sublist<Latin1>(() => 0);
  readonly #all = new Set<Latin1>();
  #listed: Patterns | null = null;

  constructor(subjects: Iterable<Latin1> = []) {
    this.add(subjects);
  }

  add(subjects: Iterable<Latin1>): void {
    for (const subject of subjects) {
      if (!this.#all.has(subject)) this.#sublist.insert(subject, subject);
      if (this.#all.add(subject).size <= MAX_SUBSCRIPTIONS) continue;
      const [oldest = subject] = this.#all;
      this.delete([oldest]);
    }
    this.#listed = null;
  }

  delete(subjects: Iterable<Latin1>): void {
    for (const subject of subjects)
      if (this.#all.delete(subject)) this.#sublist.remove(subject, subject);
    this.#listed = null;
  }

  match(m: Subjected): boolean {
    const { size } = this.#all;
    if (size === 0) return false;
    if (size > MAX_LISTED) return this.#sublist.match(subjectOf(m), []).length > 0;
    return (this.#listed ??= new Patterns(this.#all)).match(m);
  }

  /** Removes and returns the subscriptions that receive a literal subject. */
  take(subject: Latin1): Latin1[] {
    const covering = this.#sublist.match(subject, []);
    this.delete(covering);
    return covering;
  }
}
