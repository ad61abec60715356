/** HOT PATH. A set of the hub's subscriptions, of which a hub with many sites may have thousands. */
import { isSubset, type Latin1 } from "../../core/index.ts";
import { Patterns, type Subjected, subjectOf } from "../patterns.ts";

/** Up to this many are matched one by one, which creates no string. */
const MAX_LISTED = 16;
const MAX_SUBSCRIPTIONS = 65_536;

export class Subscriptions {
  /** By the text before the first wildcard. */
  readonly #byPrefix = new Map<string, Set<Latin1>>();
  readonly #all = new Set<Latin1>();
  #listed: Patterns | null = null;

  constructor(subjects: Iterable<Latin1> = []) {
    this.add(subjects);
  }

  add(subjects: Iterable<Latin1>): void {
    for (const subject of subjects) {
      const prefix = prefixOf(subject);
      this.#byPrefix.set(prefix, (this.#byPrefix.get(prefix) ?? new Set<Latin1>()).add(subject));
      if (this.#all.add(subject).size <= MAX_SUBSCRIPTIONS) continue;
      const [oldest = subject] = this.#all;
      this.delete([oldest]);
    }
    this.#listed = null;
  }

  delete(subjects: Iterable<Latin1>): void {
    for (const subject of subjects) {
      const prefix = prefixOf(subject);
      const group = this.#byPrefix.get(prefix);
      if (group?.delete(subject) === true && group.size === 0) this.#byPrefix.delete(prefix);
      this.#all.delete(subject);
    }
    this.#listed = null;
  }

  match(m: Subjected): boolean {
    const { size } = this.#all;
    if (size === 0) return false;
    if (size > MAX_LISTED) return this.#covering(subjectOf(m)).length > 0;
    return (this.#listed ??= new Patterns(this.#all)).match(m);
  }

  /** Removes and returns the subscriptions that receive a literal subject. */
  take(subject: Latin1): Latin1[] {
    const covering = this.#covering(subject);
    this.delete(covering);
    return covering;
  }

  #covering(subject: Latin1): Latin1[] {
    const found: Latin1[] = [];
    for (let end = 0; ; end = subject.indexOf(".", end) + 1 || subject.length) {
      for (const one of this.#byPrefix.get(subject.slice(0, end)) ?? [])
        if (isSubset(subject, one)) found.push(one);
      if (end === subject.length) return found;
    }
  }
}

function prefixOf(subject: Latin1): string {
  const wildcard = subject.search(/(?<=^|\.)[*>](?=\.|$)/);
  return wildcard < 0 ? subject : subject.slice(0, wildcard);
}
