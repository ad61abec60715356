/**
 * Decides what it means for `confirm: auto` that a subject gets no acknowledgements, although a stream
 * is known to store it. Its subscribers get no further message until one of these is settled:
 *
 * - The stream has no leader, so the subject waits.
 * - The stream is gone, so the spool forgets it.
 * - The stream works but never sees the subject, because the hub maps it elsewhere. The subject then
 *   bypasses the stream until an acknowledgement shows otherwise.
 */
import {
  goQuote,
  isSubset,
  type Latin1,
  type LazyMap,
  type Millis,
  NO_ENTRIES,
  withEntry,
} from "../../../core/index.ts";
import { Patterns } from "../../patterns.ts";
import type { HubContext } from "../connection.ts";
import type { Finding, StreamFacts } from "../stream-api.ts";

/** A hub that shuts down lists no streams, so a subject must be missing this long to be forgotten. */
export const FORGET_AFTER: Millis = 15_000;
/** The time after which silence counts as an answer, if nothing else explains it. */
const MAX_SILENCE: Millis = 300_000;
const MAX_BYPASSED = 64;
const ADVICE = "set confirm: stream to keep such messages";

/** How one subject has been silent. */
export interface Silence {
  readonly since: Millis;
  /** A retry had no answer, although the stream had a leader just before. */
  readonly wasIgnored: boolean;
}

/** The subjects that bypass their stream. A spool keeps them from link to link. */
export class Bypassed {
  patterns = new Patterns();
  /** The subject that was found to be silent, for each pattern. */
  #causes: ReadonlyMap<Latin1, Latin1> | null = null;

  add(pattern: Latin1, subject: Latin1): void {
    this.#set([...(this.#causes ?? []), [pattern, subject] as const].slice(-MAX_BYPASSED));
  }

  /** A stream has answered on this subject, so a pattern that covers it was too wide or is over. */
  answered(subject: Latin1): void {
    const narrowed = [...(this.#causes ?? [])].map(([pattern, cause]) =>
      isSubset(subject, pattern) ? ([cause, cause] as const) : ([pattern, cause] as const),
    );
    this.#set(narrowed.filter(([pattern]) => pattern !== subject));
  }

  #set(entries: readonly (readonly [Latin1, Latin1])[]): void {
    this.#causes = new Map(entries);
    this.patterns = new Patterns(this.#causes.keys());
  }
}

export class SilentSubjects {
  readonly #hub: HubContext;
  readonly #bypassed: Bypassed;
  /** Since when the API has listed no stream for each listed pattern. */
  #missingSince: LazyMap<Latin1, Millis> = NO_ENTRIES;

  constructor(hub: HubContext, bypassed: Bypassed) {
    this.#hub = hub;
    this.#bypassed = bypassed;
  }

  /** Whether a listed stream is missing, and will be forgotten if it stays so. */
  get hasMissing(): boolean {
    return this.#missingSince.size > 0;
  }

  /** `silence` is null for a subject that was not sent, because nobody at the hub subscribes to it. */
  judge(
    subject: Latin1,
    finding: Finding,
    silence: Silence | null,
  ): "forgotten" | "bypassed" | "open" {
    const { stored, now } = this.#hub;
    const listed = stored.of("listed").filter((one) => isSubset(subject, one));
    if (finding.kind === "none" && listed.length > 0) return this.#judgeMissing(listed);
    for (const one of listed) this.#missingSince.delete(one);
    const isLong = silence !== null && now - silence.since >= MAX_SILENCE;
    if (finding.kind === "stream") {
      const { facts } = finding;
      if (facts?.acknowledges === false) return this.#forget(subject, "it has no_ack");
      if (facts?.hasLeader !== true || silence?.wasIgnored !== true) return "open";
      return this.#judgeIgnored(subject, facts, isLong);
    }
    const isForgotten = isLong && finding.kind !== "unavailable";
    return isForgotten ? this.#forget(subject, `none has answered for minutes; ${ADVICE}`) : "open";
  }

  #judgeMissing(listed: readonly Latin1[]): "forgotten" | "open" {
    const { stored, link, now } = this.#hub;
    for (const one of listed)
      if (!this.#missingSince.has(one))
        this.#missingSince = withEntry(this.#missingSince, one, now);
    const gone = listed.filter((one) => now - (this.#missingSince.get(one) ?? now) >= FORGET_AFTER);
    if (gone.length === 0) return "open";
    stored.remove("listed", (one) => gone.includes(one));
    for (const one of gone) {
      this.#missingSince.delete(one);
      link.log("notice", `no longer finds a stream for ${goQuote(one)}`);
    }
    return "forgotten";
  }

  /** A hub announces the source of a mapping as interest, so that is the narrowest one beside the stream's. */
  #judgeIgnored(subject: Latin1, facts: StreamFacts, isLong: boolean): "bypassed" | "open" {
    const { link } = this.#hub;
    let source: Latin1 | null = null;
    for (const one of link.interest()) {
      if (!isSubset(subject, one) || facts.subjects.some((own) => isSubset(own, one))) continue;
      if (source === null || isSubset(one, source)) source = one;
    }
    if (source === null && !isLong) return "open";
    this.#bypassed.add(source ?? subject, subject);
    const why = "its stream works but does not answer, so the hub probably maps it elsewhere";
    link.log("warn", `lets the hub confirm ${goQuote(source ?? subject)}: ${why}; ${ADVICE}`);
    return "bypassed";
  }

  #forget(subject: Latin1, why: string): "forgotten" {
    const { stored, link } = this.#hub;
    for (const one of [...stored.forget("listed", subject), ...stored.forget("acked", subject)])
      link.log("warn", `no longer waits for a stream on ${goQuote(one)}: ${why}`);
    return "forgotten";
  }
}
