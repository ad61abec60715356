/** Sums up what each owner holds in a stream. It reads the store's subjects, and never its messages. */
import { effort, type Latin1, type Millis, type Task } from "../../../core/index.ts";
import { type StoreFilter, SUBJECT_OVERHEAD, type SubjectTally } from "../../store/index.ts";
import type { StreamContext } from "../context.ts";
import type { ExtraSubjects } from "./extra-subjects.ts";
import type { OwnerNames } from "./names.ts";

export type Resource = "subjects" | "space";

/** What an owner has lost to the shortage of one resource since the server's start. */
export interface Losses {
  refused: number;
  evicted: number;
  /** The time of the last loss that is worth a report, and the bytes that the owner then held. */
  at: Millis;
  held: number;
}

export class Owner {
  readonly name: Latin1;
  messages = 0;
  bytes = 0;
  /** The memory that its subjects take. */
  subjectBytes = 0;
  /** It has no message below this sequence. */
  floor = 0;
  /** It holds over half of the stream's `max_bytes` or `max_msgs`. */
  isLarge = false;
  /** Matches its messages. It is compiled on first use. */
  filter: StoreFilter | null = null;
  extraSubjects: ExtraSubjects | null = null;
  losses: Partial<Record<Resource, Losses>> | null = null;

  constructor(name: Latin1) {
    this.name = name;
  }

  held(resource: Resource): number {
    return resource === "subjects" ? this.subjectBytes : this.bytes;
  }

  /** Whether it has had a loss since this time, and no purge has removed most of what it held. */
  isConfined(resource: Resource, since: Millis = -Infinity): boolean {
    const losses = this.losses?.[resource];
    return losses !== undefined && losses.at > since && 2 * this.held(resource) > losses.held;
  }
}

export class Ledger implements SubjectTally {
  /** The owners that have messages. Messages without an owner count under "". */
  readonly owners = new Map<Latin1, Owner>();
  readonly large = new Set<Owner>();
  /** The stream's shares clear this when they have found enough memory for further subjects. */
  hasNewSubjects = true;
  readonly #stream: StreamContext;
  readonly #names: OwnerNames;
  /** By the store's handle of a subject. A subject without an entry is not counted yet. */
  readonly #bySubject: (Owner | undefined)[] = [];
  #countedWith: StreamContext["config"] | null = null;
  #halfBytes = Infinity;
  #halfMessages = Infinity;

  constructor(stream: StreamContext, names: OwnerNames) {
    this.#stream = stream;
    this.#names = names;
  }

  /** Counts the stored subjects and applies the stream's limits. The store may change meanwhile. */
  *count(): Task {
    const { store, config } = this.#stream;
    if (config === this.#countedWith) return;
    this.#countedWith = config;
    this.#halfBytes = config.max_bytes > 0 ? config.max_bytes / 2 : Infinity;
    this.#halfMessages = config.max_msgs > 0 ? config.max_msgs / 2 : Infinity;
    yield* store.eachSubject(null, (subject, _, handle) => this.changed(handle, subject, 0, 0));
  }

  /** HOT PATH. */
  changed(handle: number, subject: Latin1, messages: number, bytes: number): void {
    const owner = this.#bySubject[handle];
    if (owner === undefined) return this.#addSubject(handle, subject);
    owner.messages += messages;
    owner.bytes += bytes;
    const isLarge = owner.bytes > this.#halfBytes || owner.messages > this.#halfMessages;
    if (isLarge !== owner.isLarge && owner.name !== "") this.#setLarge(owner, isLarge);
    if (messages >= 0 || this.#stream.store.subjectCount(handle) > 0) return;
    this.#bySubject[handle] = undefined;
    owner.subjectBytes -= SUBJECT_OVERHEAD + subject.length;
    if (owner.losses?.subjects && !owner.isConfined("subjects")) owner.extraSubjects = null;
    if (owner.messages === 0) this.owners.delete(owner.name);
  }

  #addSubject(handle: number, subject: Latin1): void {
    const { store } = this.#stream;
    if (store.subjectCount(handle) === 0) return;
    const name = this.#names.ofSubject(subject);
    let owner = this.owners.get(name);
    if (owner === undefined) this.owners.set(name, (owner = new Owner(name)));
    // V8 would turn an array with a large gap into a hash table.
    while (this.#bySubject.length < handle) this.#bySubject.push(undefined);
    this.#bySubject[handle] = owner;
    owner.subjectBytes += SUBJECT_OVERHEAD + subject.length;
    this.hasNewSubjects = true;
    effort.steps += 8;
    this.changed(handle, subject, store.subjectCount(handle), store.subjectSize(handle));
  }

  #setLarge(owner: Owner, isLarge: boolean): void {
    owner.isLarge = isLarge;
    if (isLarge) this.large.add(owner);
    else this.large.delete(owner);
  }
}
