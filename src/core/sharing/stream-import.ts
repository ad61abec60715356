/**
 * Makes another account's stream available under local subjects. Each matching local subscription
 * gets a shadow: an internal subscription in the exporting account that forwards messages to it
 * under the local subject.
 */
import { MIN_SLICE_SIZE } from "../protocol/frame-builder.ts";
import { type Latin1, utf8ToLatin1 } from "../bytes/ascii.ts";
import type { SharingHost } from "./host.ts";
import { withoutStoredCopy } from "./mqtt-header.ts";
import { KIND_LEAF } from "../model/link/kinds.ts";
import { type Link, readerOf, type Receiver, type Subscription } from "../model/link/link.ts";
import { type StoredNames, storedNames } from "../routing/rewrite/stored-subject.ts";
import { IMPORTED_AS_STREAM, Message, subjectOf } from "../model/message.ts";
import { takesJobs } from "../routing/forward/to-leaf.ts";
import { deliverToSub } from "../routing/deliver/deliver-one.ts";
import { deliverTraced } from "../routing/trace/deliver-traced.ts";
import type { DeferredCopy } from "../routing/deliver/deferred-copies.ts";
import { permitsQueue } from "../routing/forward/export-permissions.ts";
import { KEEP_REPLY, sameSubject } from "../routing/rewrite/rewrite.ts";
import { effort } from "../contract/effort.ts";
import { RewriteCache } from "../routing/rewrite/rewrite-cache.ts";
import {
  compileTransform,
  destinationPattern,
  longestRenamed,
  numberWildcards,
  type SubjectTransform,
} from "../subject/transform.ts";
import { intersect, hasWildcard, isSubset } from "../subject/subject.ts";
import { type QueueGroup, queueGroup } from "../model/account/match.ts";
import type { Account } from "../model/account/account.ts";
import type { StreamImportSpec } from "../model/account/account-spec.ts";
import { forwardUnlessEcho } from "../routing/forward/forward.ts";

/** The work counted for adding or removing a shadow. */
const SHADOW_STEPS = 32;
/** This many imports may keep their copy of a large message until all receivers have it. */
const MAX_KEPT = 16;
/** Any further import keeps its copy once it has had to make this many. */
const MAX_COPIES = 4;

/** The state shared by all subscriptions that get one message through one import. */
class Passage implements DeferredCopy {
  readonly m: Message;
  /** Its index in the router's deferred copies. */
  readonly at: number;
  /** The passage of the enclosing message, if deliveries are nested. */
  readonly outer: Passage | null;
  /** Each leaf link gets one copy, which names the queue groups that chose a member behind it. */
  readonly leaves = new Map<Link, QueueGroup[]>();
  /**
   * The cached copies of a large message: under the local subject, and under the stored subject.
   */
  renamed: Message | null = null;
  stored: Message | null = null;
  #copies = 0;
  readonly #from: StreamImport;
  readonly #engine: SharingHost;

  constructor(engine: SharingHost, m: Message, from: StreamImport, outer: Passage | null) {
    this.#engine = engine;
    this.#from = from;
    this.m = m;
    this.outer = outer;
    this.at = engine.router.deferredCopies.push(this) - 1;
  }

  /**
   * Keeps a just-entered view for later receivers, if it has its own buffer and the limits allow.
   */
  keep(as: "renamed" | "stored", view: Message | null): Message | null {
    if (view === null || view.slab === null) return view;
    if (this.at >= MAX_KEPT && ++this.#copies < MAX_COPIES) return view;
    view.slab.hold();
    this[as] = Object.assign(new Message(), view);
    this.#engine.router.rewriter.leave();
    return this[as];
  }

  send(source: Link | null): number {
    return this.#from.finish(this.#engine, source, this);
  }
}

function leave({ router }: SharingHost, m: Message, view: Message): void {
  if (view !== m && view === router.rewriter.innermost) router.rewriter.leave();
}

export class StreamImport {
  readonly exporter: Account;
  readonly spec: StreamImportSpec;
  /**
   * For a removed import, the current imports. Its shadows are removed gradually, and meanwhile
   * forward only what the current imports would.
   */
  heirs: readonly StreamImport[] | null = null;
  #overlap: { readonly of: unknown; readonly is: boolean } | null = null;
  /** Caches the last `heirFor` result, since one message may reach thousands of shadows. */
  #asked: {
    readonly subject: Latin1;
    readonly of: unknown;
    readonly heir: StreamImport | undefined;
  } | null = null;
  /** The tokens of the local subject pattern. */
  readonly #pattern: readonly string[];
  readonly #from: Latin1;
  readonly #allowTrace: boolean;
  readonly #transform: SubjectTransform | null;
  readonly #rewrite: RewriteCache | null;
  /** Returns the renamed subject, or reports the limit and returns null if it is too long. */
  readonly #fitting: (renamed: Latin1 | null, length: number) => Latin1 | null;
  #passage: Passage | null = null;

  constructor(engine: SharingHost, importer: Account, exporter: Account, spec: StreamImportSpec) {
    this.exporter = exporter;
    this.spec = spec;
    this.#from = utf8ToLatin1(spec.subject);
    this.#allowTrace = spec.allowTrace;
    const { subject, to } = spec;
    const wild = hasWildcard(subject);
    const local = utf8ToLatin1(to);
    this.#pattern = utf8ToLatin1(wild ? destinationPattern(numberWildcards(to)) : to).split(".");
    const made =
      subject === to || !wild ? null : compileTransform(subject, numberWildcards(to), true);
    this.#transform = made === null || "fault" in made ? null : made;
    this.#fitting = (renamed, length) => {
      if (
        renamed !== null &&
        renamed.length <= longestRenamed(length, engine.options.bounds.renamedSubject)
      )
        return renamed;
      engine.limits.report("renamed_subject", importer.name);
      return null;
    };
    const rewrite = (text: Latin1): Latin1 => {
      const limit = engine.options.bounds.renamedSubject;
      // Imports cannot use `{{random}}`.
      const renamed =
        this.#transform === null ? local : this.#transform.apply(text, () => 0, limit);
      return this.#fitting(renamed, text.length) ?? "";
    };
    this.#rewrite =
      subject === to ? null : new RewriteCache(engine.accounts.hashKey, exporter.caches, rewrite);
  }

  /** The pattern in the importing account. */
  get subject(): string {
    return this.#pattern.join(".");
  }

  stop(): void {
    this.#rewrite?.clear();
  }

  /** Whether a current import may map some of this one's subjects to the same local subjects. */
  get isInherited(): boolean {
    if (this.#overlap?.of === this.heirs) return this.#overlap.is;
    const own = this.#from.split(".");
    const overlaps = (heir: StreamImport): boolean =>
      heir.exporter === this.exporter &&
      intersect(own, heir.#from.split(".")) !== null &&
      intersect(this.#pattern, heir.#pattern) !== null;
    this.#overlap = { of: this.heirs, is: this.heirs?.some(overlaps) === true };
    return this.#overlap.is;
  }

  /** The current import that gives the message the same local subject. */
  heirFor(m: Message): StreamImport | undefined {
    const subject = subjectOf(m);
    if (this.#asked?.subject === subject && this.#asked.of === this.heirs) return this.#asked.heir;
    const local = this.#rewrite?.of(m).text ?? subject;
    effort.steps += this.heirs?.length ?? 0;
    const found = this.heirs?.find(
      (heir) =>
        heir.exporter === this.exporter &&
        isSubset(subject, heir.#from) &&
        (heir.#rewrite?.of(m).text ?? subject) === local,
    );
    this.#asked = { subject, of: this.heirs, heir: found };
    return found;
  }

  /** The exporter's subjects that a local subscription takes through this import; null = none. */
  shadowSubject(subscribed: readonly string[]): Latin1 | null {
    const common = intersect(subscribed, this.#pattern);
    if (common === null) return null;
    if (this.#rewrite === null) return common;
    const theirs = this.#transform === null ? this.#from : this.#transform.reverse(common);
    // Check the length, because this subject is announced to the exporter's links.
    return theirs === null ? null : this.#fitting(theirs, common.length);
  }

  /** Forwards a message of the exporting account to the subscription that `shadow` stands for. */
  pass(
    engine: SharingHost,
    source: Link | null,
    m: Message,
    shadow: Shadow,
    queue: Latin1,
  ): number {
    const { target } = shadow;
    if (target.link.kind === KIND_LEAF) return this.#deferToLeaf(engine, source, m, target);
    if (target.receiver?.isRelay === true)
      queue = this.#servedElsewhere(engine, source, m, target.account);
    const stored = storedNames(engine, source, m);
    const view = stored === null ? this.#enter(engine, m) : this.#enterStored(engine, m, stored);
    if (view === null) return 0;
    const { imported } = view;
    // An MQTT subscriber must not wait for a stored copy of the message.
    if (target.link.codec !== null) view.imported = IMPORTED_AS_STREAM;
    const delivered =
      view.trace !== null
        ? this.#passTraced(engine, source, view, shadow, queue)
        : deliverToSub(engine, source, view, target, queue);
    view.imported = imported;
    leave(engine, m, view);
    return delivered;
  }

  /** A queue group spans an import, so the importer's spool must know of the members in other accounts. */
  #servedElsewhere(
    engine: SharingHost,
    source: Link | null,
    m: Message,
    importer: Account,
  ): Latin1 {
    let names = "";
    for (const group of this.exporter.resolve(m).result.queues) {
      if (m.queues?.includes(group.name) === false) continue;
      let isServed = Boolean(engine.clustering?.nearestGateway(source, m, group));
      for (let i = 0; i < group.subs.length && !isServed; i++) {
        const { account, link } = readerOf(group.subs[i] as Subscription);
        isServed = account !== importer && takesJobs(source, m, link);
      }
      if (isServed) names = names === "" ? group.name : `${names} ${group.name}`;
    }
    return names as Latin1;
  }

  /** `m` under the local subject. Must be followed by `leave`. */
  #enter(engine: SharingHost, m: Message, known: Passage | null = null): Message | null {
    if (this.#rewrite === null) return m;
    const passage = m.size < MIN_SLICE_SIZE ? null : (known ?? this.#passageOf(engine, m));
    if (passage !== null && passage.renamed !== null) return passage.renamed;
    const local = this.#rewrite.of(m);
    if (local.subjectEnd === 0) return null;
    const view = engine.router.rewriter.enter(m, local, KEEP_REPLY, null);
    if (view !== null) view.subjectText = local.text;
    return passage === null ? view : passage.keep("renamed", view);
  }

  /** Like `#enter`, with another header. The copy is not kept for other receivers. */
  #enterWith(engine: SharingHost, m: Message, header: Uint8Array): Message | null {
    const local = this.#rewrite?.of(m) ?? null;
    if (local?.subjectEnd === 0) return null;
    return engine.router.rewriter.enter(m, local ?? sameSubject(m), KEEP_REPLY, header);
  }

  #enterStored(engine: SharingHost, m: Message, { subject, reply }: StoredNames): Message | null {
    const enter = (): Message | null => {
      const sentTo = this.#rewrite?.of(m).text ?? subjectOf(m);
      const view = sentTo === "" ? null : engine.router.rewriter.enter(m, subject, reply, null);
      if (view !== null) view.sentTo = sentTo;
      return view;
    };
    if (m.size < MIN_SLICE_SIZE) return enter();
    const passage = this.#passageOf(engine, m);
    return passage.stored ?? passage.keep("stored", enter());
  }

  #passageOf(engine: SharingHost, m: Message): Passage {
    const last = this.#passage;
    // An exception clears the deferred copies, which makes the last passage stale.
    const open = last !== null && engine.router.deferredCopies[last.at] === last ? last : null;
    return open?.m === m ? open : (this.#passage = new Passage(engine, m, this, open));
  }

  /**
   * Defers a leaf link's copy until all queue groups have chosen. Returns 1 for an accepted queue
   * member.
   */
  #deferToLeaf(engine: SharingHost, source: Link | null, m: Message, target: Subscription): number {
    const { link, queue } = target;
    if (queue !== "" && !this.#mayCross(engine, source, m, target)) return 0;
    const { leaves } = this.#passageOf(engine, m);
    const groups = leaves.get(link) ?? [];
    leaves.set(link, groups);
    if (queue === "") return 0;
    groups.push(queueGroup(queue, [target]));
    return 1;
  }

  #mayCross(engine: SharingHost, source: Link | null, m: Message, target: Subscription): boolean {
    const { link } = target;
    if (link.state !== "active") return false;
    const view = this.#enter(engine, m);
    if (view === null) return false;
    const { imported } = view;
    view.imported = IMPORTED_AS_STREAM;
    const may = takesJobs(source, view, link) && permitsQueue(engine, link, view, target);
    view.imported = imported;
    leave(engine, m, view);
    return may;
  }

  /**
   * Sends the deferred leaf copies. Returns the number of receivers that were not counted before.
   */
  finish(engine: SharingHost, source: Link | null, passage: Passage): number {
    this.#passage = passage.outer;
    const delivered = passage.leaves.size === 0 ? 0 : this.#passToLeaves(engine, source, passage);
    passage.renamed?.release();
    passage.stored?.release();
    return delivered;
  }

  #passToLeaves(engine: SharingHost, source: Link | null, passage: Passage): number {
    const { m, leaves } = passage;
    const header = withoutStoredCopy(m);
    const view =
      header === null ? this.#enter(engine, m, passage) : this.#enterWith(engine, m, header);
    if (view === null) return 0;
    const { imported } = view;
    view.imported = IMPORTED_AS_STREAM;
    let delivered = 0;
    for (const [link, groups] of leaves) {
      const named = groups.length === 0 ? null : groups;
      const sent = forwardUnlessEcho(engine, source, view, link.account.resolve(view), link, named);
      // A queue group's choice was counted when it was made.
      if (named === null) delivered += sent;
    }
    view.imported = imported;
    leave(engine, m, view);
    return delivered;
  }

  /**
   * Forwards a traced message. Without `allowTrace` the trace ends, and a trace-only message stops.
   */
  #passTraced(
    engine: SharingHost,
    source: Link | null,
    m: Message,
    shadow: Shadow,
    queue: Latin1,
  ): number {
    const { target } = shadow;
    const { trace } = m;
    trace?.imported("se", target.link.account, "", subjectOf(m));
    if (this.#allowTrace) return deliverTraced(engine, source, m, target, queue, shadow.subject);
    if (trace?.request.only === true) return 1;
    m.trace = null;
    const delivered = deliverToSub(engine, source, m, target, queue);
    m.trace = trace;
    return delivered;
  }
}

/** An internal subscription in the exporting account, standing for one in the importing account. */
export class Shadow implements Receiver {
  readonly target: Subscription;
  /** Which version of the account's stream imports made it. */
  readonly version: number;
  readonly #from: StreamImport;
  readonly #sub: Subscription;
  readonly #engine: SharingHost;

  constructor(
    engine: SharingHost,
    from: StreamImport,
    target: Subscription,
    subject: Latin1,
    version: number,
  ) {
    this.#engine = engine;
    this.version = version;
    this.target = target;
    this.#from = from;
    this.#sub = engine.internal.prepare(from.exporter, subject, target.queue, this);
    this.#sub.weight = target.weight;
  }

  add(): void {
    effort.steps += SHADOW_STEPS;
    this.#from.exporter.insert(this.#sub);
    this.#count(this.#sub.weight);
  }

  receive(source: Link | null, m: Message, queue: Latin1): number {
    // Messages that came through a service import are not exported as a stream.
    if (m.isOfService || this.target.closed) return 0;
    const from = this.#from.heirs === null ? this.#from : this.#from.heirFor(m);
    if (from !== undefined) return from.pass(this.#engine, source, m, this, queue);
    // Remove a stale queue shadow now, or other servers keep choosing it. One that may still match
    // a current import stays until the job replaces it.
    if (queue !== "" && !(this.#from.isInherited && hasWildcard(this.subject))) this.remove();
    return 0;
  }

  /** The exporter's subjects that it stands for. */
  get subject(): Latin1 {
    return this.#sub.subject;
  }

  /** May be called again after an error. */
  remove(): void {
    effort.steps += SHADOW_STEPS;
    this.#sub.closed = true;
    this.#from.exporter.remove(this.#sub);
    this.#count(0);
  }

  addWeight(delta: number): void {
    if (this.#sub.closed) return;
    this.#sub.weight += delta;
    this.#from.exporter.weightChanged(this.#sub);
    this.#count(this.#sub.weight);
  }

  /** Announces the shadow to the exporter's leaf links as if it were the target's own interest. */
  #count(weight: number): void {
    const { exporter } = this.#from;
    exporter.interest.count(this.#sub, weight, this.target.link);
    this.#engine.output.announcer.changed(exporter);
  }
}
