/**
 * Asks the hub's JetStream API whether a stream stores a subject that is being sent. Interest cannot
 * show this, because a stream without a leader has none, and a stream's looks like a subscriber's.
 *
 * One lookup runs at a time. Its result covers many subjects: all those of the stream, or the widest
 * pattern that no stream touches. Sending waits for the first lookups of a link. Otherwise messages
 * are sent as undecided: subscribers get them, and the spool keeps them until the result is known.
 */
import { collide, isSubset, type Latin1, type Millis } from "../../../core/index.ts";
import { backoff } from "../../backoff.ts";
import { Patterns, type Subjected, subjectOf } from "../../patterns.ts";
import type { HubContext } from "../connection.ts";
import type { Finding, StreamFacts } from "../stream-api.ts";

/** `awaited`: sending waits for the result. `paused`: the API or the budget allows no lookup now. */
type LookupState = "idle" | "awaited" | "running" | "paused";

const MAX_AWAITED = 8;
const MAX_RECHECKS = 8;
const MAX_WIDENINGS = 6;
/** Beyond this many results without a stream, only trials look for streams. */
const MAX_UNSTORED = 64;
const MIN_PAUSE: Millis = 250;
const MAX_PAUSE: Millis = 5000;
const EVERYTHING = ">" as Latin1;

export class StreamLookup {
  state: LookupState = "idle";
  /** A stream with `no_ack` stores some of the subjects. */
  hasSilentStream = false;
  resumeAt: Millis = Infinity;
  readonly #owner: HubContext;
  #unstored = new Patterns();
  /** The patterns that touch a stream, and so are not worth asking about again. */
  readonly #mixed = new Set<Latin1>();
  #started = 0;
  #rechecks = 0;
  #failingSince: Millis = Infinity;

  constructor(owner: HubContext) {
    this.#owner = owner;
  }

  /** HOT PATH. For a subject that no known stream stores. It starts a lookup if one is needed. */
  isUndecided(m: Subjected): boolean {
    if (this.#unstored.match(m)) return false;
    if (this.state === "idle") this.#start(subjectOf(m));
    return this.state !== "idle";
  }

  /** The link's permissions or the spool's subjects have changed. */
  reset(): void {
    this.#unstored = new Patterns();
  }

  /** A stream has answered on a subject without one. If it is new, the API lists all its subjects. */
  recheck(subject: Latin1): void {
    const { api, budget } = this.#owner;
    if (api.state !== "answering" || !budget.exceedsReserve || ++this.#rechecks > MAX_RECHECKS)
      return;
    api.find(subject, (finding) => {
      if (finding.kind === "stream" && finding.facts !== null) this.#list(subject, finding.facts);
    });
  }

  run(now: Millis): void {
    if (now >= this.resumeAt) this.#finish();
  }

  #start(subject: Latin1): void {
    const { api, budget } = this.#owner;
    const canTell = api.state !== "silent" && this.#unstored.list.length < MAX_UNSTORED;
    if (!canTell || !api.isPermitted) return this.#addUnstored(EVERYTHING);
    // Lookups that keep failing leave the budget's reserve to new ones.
    const isRepeat = this.#failingSince < Infinity;
    if (!(isRepeat ? budget.exceedsReserve : budget.allowsLookup)) return this.#pause();
    const id = ++this.#started;
    this.state = id <= MAX_AWAITED && !isRepeat ? "awaited" : "running";
    const isCurrent = (): boolean => id === this.#started && this.state !== "idle";
    api.find(subject, (finding) => {
      // A late answer is recorded too.
      const isDecided = this.#record(subject, finding);
      if (!isCurrent()) return this.#owner.decided();
      if (!isDecided) return this.#pause();
      this.#failingSince = Infinity;
      if (finding.kind === "none") this.#widen(subject, () => isCurrent() && this.#finish());
      else this.#finish();
    });
  }

  /** Returns false if the subject is still undecided. */
  #record(subject: Latin1, finding: Finding): boolean {
    if (finding.kind === "stream") return this.#list(subject, finding.facts);
    if (finding.kind === "unavailable") return false;
    this.#addUnstored(finding.kind === "none" ? subject : EVERYTHING);
    return true;
  }

  #list(subject: Latin1, facts: StreamFacts | null): boolean {
    const { stored, subjects } = this.#owner;
    if (facts !== null) this.#owner.forms.learn(facts, this.#owner.now);
    const all = (facts?.subjects ?? []).filter((one) => subjects.some((own) => collide(own, one)));
    // The one that is needed comes first, because there may be no room for all.
    const needed = all.find((one) => isSubset(subject, one)) ?? subject;
    if (facts?.acknowledges !== false) {
      const isListed = stored.add("listed", needed);
      for (const one of all) stored.add("listed", one);
      return isListed;
    }
    this.hasSilentStream = true;
    this.#addUnstored(needed);
    return true;
  }

  /** From the second subject without a stream on, asks about the patterns around it. */
  #widen(subject: Latin1, done: () => void): void {
    const { api, budget } = this.#owner;
    const isFirst = this.#unstored.list.length === 1 || !budget.exceedsReserve;
    const untried = widenings(subject).filter((one) => !this.#mixed.has(one));
    const patterns = isFirst ? [] : untried.slice(0, MAX_WIDENINGS);
    const open = new Set(patterns);
    if (open.size === 0) done();
    for (const pattern of patterns) {
      api.isUnstored(pattern, (isUnstored) => {
        if (isUnstored) this.#addUnstored(pattern);
        else this.#mixed.add(pattern);
        if (open.delete(pattern) && open.size === 0) done();
      });
    }
  }

  #addUnstored(pattern: Latin1): void {
    const { list } = this.#unstored;
    if (list.some((one) => isSubset(pattern, one))) return;
    this.#unstored = new Patterns([...list.filter((one) => !isSubset(one, pattern)), pattern]);
  }

  #pause(): void {
    const { now } = this.#owner;
    this.#failingSince = Math.min(this.#failingSince, now);
    this.state = "paused";
    this.resumeAt = now + backoff(now - this.#failingSince, 1 / 3, MIN_PAUSE, MAX_PAUSE);
  }

  #finish(): void {
    this.resumeAt = Infinity;
    this.state = "idle";
    this.#owner.decided();
  }
}

/** The prefixes of a subject from the widest on, and then the subject with one token left open. */
function widenings(subject: Latin1): Latin1[] {
  const tokens = subject.split(".");
  const prefixes = tokens.slice(1).map((_, i) => `${tokens.slice(0, i + 1).join(".")}.>`);
  const gaps = tokens.slice(1).map((_, i) => tokens.with(i + 1, "*").join("."));
  return [...prefixes, ...gaps] as Latin1[];
}
