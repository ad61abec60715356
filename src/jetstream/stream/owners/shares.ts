/**
 * Divides a stream's space and the memory for subjects among the owners of its messages. An owner may
 * grow only while a part of what it holds stays free. The largest owner therefore stops first, and
 * small ones can still grow, however many large ones there are.
 */
import { goQuote, type Latin1, type Millis } from "../../../core/index.ts";
import { type ApiError, apiError } from "../../base/errors.ts";
import type { StorageUsage } from "../../base/usage.ts";
import { type StoreFilter, SUBJECT_OVERHEAD } from "../../store/index.ts";
import type { StreamContext } from "../context.ts";
import type { Publication } from "../publish/publication.ts";
import { ExtraSubjects } from "./extra-subjects.ts";
import { Ledger, type Losses, Owner, type Resource } from "./ledger.ts";
import { OwnerNames } from "./names.ts";

/** The free amount for each used byte at which a resource is 80 %, 90 % and 97 % full. */
const [OWNER_RESERVE, STREAM_RESERVE, LAST_RESERVE] = [1 / 4, 1 / 9, 1 / 32];
/** An owner with less than this part of the average holds too little to matter. */
const SMALL_OWNER = 1 / 16;
/** Large messages stop first, so that their owner can still confirm its repair. */
const SMALL_MESSAGE = 1024;
/** An owner with less than this part of the storage limit has not caused its shortage. */
const SMALL_PART_OF_STORAGE = 1 / 16;
const REPORT_INTERVAL: Millis = 600_000;

const REFUSALS: Readonly<Record<Resource, ApiError>> = {
  subjects: apiError("insufficientResources").because("too many subjects (frond.confine)"),
  space: apiError("streamStoreFailed", "this sender has used up its share (frond.confine)"),
};

interface SharedStream extends StreamContext {
  readonly accountUsage: StorageUsage;
  readonly serverUsage: StorageUsage;
}

/** An owner that holds over half of what is used answers for all of it. */
const weightOf = (own: number, used: number): number => (2 * own > used ? used : own);

export class Shares {
  readonly patterns: readonly string[];
  readonly names: OwnerNames;
  readonly ledger: Ledger;
  readonly #stream: SharedStream;

  constructor(stream: SharedStream, patterns: readonly string[]) {
    this.#stream = stream;
    this.patterns = patterns;
    this.names = new OwnerNames(patterns);
    this.ledger = new Ledger(stream, this.names);
  }

  /** HOT PATH. Refuses a client's message for which its owner has no share left. */
  check(pub: Publication): ApiError | null {
    const { config, memory, store } = this.#stream;
    const { ledger } = this;
    ledger.hasNewSubjects &&= !memory.subjects.fits(memory.subjects.used * OWNER_RESERVE);
    const evicts = config.discard === "old" && config.max_bytes > 0;
    const mayLackSpace = !evicts && !this.#hasSpace(pub, store);
    if ((!ledger.hasNewSubjects && !mayLackSpace) || pub.origin !== "client") return null;
    const { view } = pub;
    const name = this.names.of(view);
    if (name === "") return null;
    const owner = ledger.owners.get(name) ?? new Owner(name);
    const handle = store.findSubject(view.subjectBytes, view.subjectStart, view.subjectEnd);
    const history = config.max_msgs_per_subject;
    const replaces = history > 0 && store.subjectCount(handle) >= history;
    if (mayLackSpace && !replaces && !this.#hasSpace(pub, owner))
      return this.#refuse(owner, "space");
    if (handle !== 0 || this.#admitsSubject(owner, view.subject())) return null;
    return this.#refuse(owner, "subjects");
  }

  /**
   * HOT PATH. Takes one bounded step towards evicting the oldest message of an owner that holds over
   * half of an exceeded limit. Returns false if the stream's oldest message must go instead.
   */
  evict(measure: "bytes" | "messages", limit: number): boolean {
    const stream = this.#stream;
    const { store } = stream;
    if (this.ledger.large.size === 0 || this.ledger.owners.size === 1) return false;
    let owner: Owner | null = null;
    for (const one of this.ledger.large)
      if (one[measure] > (owner?.[measure] ?? limit / 2)) owner = one;
    if (owner === null) return false;
    const { firstSeq, lastSeq } = store;
    const seq = store.search(this.filterOf(owner), Math.max(owner.floor, firstSeq), 1);
    // The newest message has not been acknowledged or delivered yet.
    if (seq === 0 || seq === lastSeq) return false;
    owner.floor = seq < 0 ? -seq : seq + 1;
    if (seq < 0) return true;
    if (seq > firstSeq) lossesOf(owner, "space").evicted++;
    // One of two equal owners always has a little more, but loses next to none of its history.
    if (4 * (seq - firstSeq) > lastSeq - firstSeq)
      this.#report(owner, "space", "evicts the oldest messages");
    return stream.remove(seq, "limits");
  }

  filterOf(owner: Owner): StoreFilter | null {
    return (owner.filter ??= this.#stream.store.filter(this.names.patternsOf(owner.name)));
  }

  /** The stream as a whole keeps a reserve too, which other streams need if all owners are large. */
  #admitsSubject(owner: Owner, subject: Latin1): boolean {
    const { subjects } = this.#stream.memory;
    const all = this.#stream.store.subjectBytes;
    const size = SUBJECT_OVERHEAD + subject.length;
    const own = owner.subjectBytes + size;
    const reserve = Math.max(weightOf(own, subjects.used) * OWNER_RESERVE, all * STREAM_RESERVE);
    if (subjects.fits(size + reserve)) return true;
    if (!subjects.fits(size + all * LAST_RESERVE)) return false;
    if (own * this.ledger.owners.size <= all * SMALL_OWNER) return true;
    return (owner.extraSubjects ??= new ExtraSubjects()).admit(subject);
  }

  /** For the limits at which a message is refused. */
  #hasSpace(pub: Publication, holder: Readonly<Pick<Owner, "bytes" | "messages">>): boolean {
    const { store, config } = this.#stream;
    const size = pub.sizeIn(store);
    const reserve = size > SMALL_MESSAGE ? OWNER_RESERVE : STREAM_RESERVE;
    if (config.discard === "new" && config.max_msgs > 0) {
      const needed = store.messages + weightOf(holder.messages, store.messages) * reserve;
      if (needed > config.max_msgs) return false;
    }
    const needed = size + weightOf(holder.bytes, store.bytes) * reserve;
    if (config.max_bytes > 0) return store.bytes + needed <= config.max_bytes;
    const { options, account, serverUsage, accountUsage } = this.#stream;
    const isFile = config.storage === "file";
    const ofServer = isFile ? account.server.diskLimit.bytes : options.maxMemory;
    const ofAccount = isFile ? account.limits?.maxStorage : account.limits?.maxMemory;
    return (
      this.#fitsStorage(holder.bytes, needed, serverUsage, ofServer) &&
      this.#fitsStorage(holder.bytes, needed, accountUsage, ofAccount ?? -1)
    );
  }

  /** A stream without a size must leave the room that other streams have reserved. */
  #fitsStorage(own: number, needed: number, usage: StorageUsage, limit: number): boolean {
    if (limit < 0 || own <= limit * SMALL_PART_OF_STORAGE) return true;
    return Math.max(usage.used, usage.reserved + this.#stream.store.bytes) + needed <= limit;
  }

  #refuse(owner: Owner, resource: Resource): ApiError {
    lossesOf(owner, resource).refused++;
    this.#report(owner, resource, `refuses new ${resource === "space" ? "messages" : resource}`);
    return REFUSALS[resource];
  }

  #report(owner: Owner, resource: Resource, action: string): void {
    const stream = this.#stream;
    const losses = lossesOf(owner, resource);
    const now = stream.host.now();
    if (now - losses.at < REPORT_INTERVAL) return;
    losses.at = now;
    losses.held = owner.held(resource);
    const whose = `${goQuote(owner.name)}, which has used up its share (frond.confine)`;
    stream.warnRarely(`JetStream stream '${stream.label}' ${action} of ${whose}`);
  }
}

function lossesOf(owner: Owner, resource: Resource): Losses {
  owner.losses ??= {};
  return (owner.losses[resource] ??= { refused: 0, evicted: 0, at: -Infinity, held: 0 });
}
