/** What monitoring shows of spools. */
import type { Latin1, Link, Millis } from "../core/index.ts";
import { formatDuration, latin1ToUtf8, quoteText } from "../core/index.ts";
import { type JsonObject, omit } from "./json.ts";

const LIMIT_NAMES = { maxBytes: "max_bytes", maxMsgs: "max_msgs", maxAge: "max_age" } as const;
const CAUSES = {
  ...LIMIT_NAMES,
  noInterest: "no_interest",
  damaged: "damaged",
  purged: "purged",
} as const;

export interface SpoolView {
  /** The ID of the spool's remote, or null for a hub's spool. */
  readonly remoteId: number | null;
  readonly account: string;
  /** The remote's address, or the user or name of a leaf node. */
  readonly peer: string;
  /** "" for a spool in memory. */
  readonly path: string;
  readonly link: Link | null;
  readonly state: {
    readonly msgs: number;
    readonly bytes: number;
    readonly oldestAge: Millis;
    readonly inFlight: number;
    readonly resent: number;
    readonly discarded: Readonly<Record<"maxBytes" | "maxMsgs" | "maxAge" | "noInterest", number>>;
    readonly replaced: number;
    readonly removed: Readonly<Record<string, number>>;
    readonly warning: string;
    readonly refused: number;
    readonly refusal: string;
    readonly confirmed: Readonly<Record<"stream" | "hub", number>>;
    readonly batches?: { readonly confirmed: number; readonly problem: string };
    readonly overheadBytes: number;
    readonly damaged: number;
    readonly lost: Readonly<Record<Exclude<keyof typeof CAUSES, "purged">, number>>;
    readonly losses: readonly {
      readonly reason: keyof typeof CAUSES;
      readonly count: number;
      readonly firstSeq: number | null;
      readonly lastSeq: number | null;
      readonly from: Date | null;
      readonly to: Date | null;
    }[];
    readonly keptBytes: number;
    readonly isFull: boolean;
    readonly error: string;
    readonly lastLossAge: Millis | null;
    readonly nextDiscard: {
      readonly reason: keyof typeof LIMIT_NAMES;
      readonly delay: Millis;
    } | null;
  };
  readonly confirm: string;
  /** The subjects that a stream at the other end is known to store. */
  readonly streamSubjects: readonly Latin1[];
  /** 0 means no limit. */
  readonly limits: { readonly maxBytes: number; readonly maxMsgs: number; readonly maxAge: Millis };
  /** Whether the spool takes messages on this subject. */
  covers(subject: Latin1): boolean;
  /** The subject after the `prefix`. */
  subjectAtHub?(subject: Latin1): Latin1;
  /** Whether `latest` covers this subject. */
  replaces(subject: Latin1): boolean;
}

function lostJson({ lost }: SpoolView["state"]): JsonObject | undefined {
  const counts = Object.entries(lost).filter(([, count]) => count > 0);
  const named = counts.map(([reason, count]) => [CAUSES[reason as keyof typeof CAUSES], count]);
  return named.length === 0 ? undefined : (Object.fromEntries(named) as JsonObject);
}

export const lossesJson = ({ losses }: Pick<SpoolView["state"], "losses">): JsonObject[] =>
  losses.map(({ reason, count, firstSeq, lastSeq, from, to }) => ({
    cause: CAUSES[reason],
    count,
    first_seq: firstSeq ?? undefined,
    last_seq: lastSeq ?? undefined,
    from: from?.toISOString(),
    to: to?.toISOString(),
  }));

export function spoolJson(view: SpoolView | undefined): JsonObject | undefined {
  if (view === undefined) return undefined;
  const { state, limits } = view;
  const { maxBytes, maxMsgs, maxAge, noInterest } = state.discarded;
  const { lastLossAge, nextDiscard } = state;
  return {
    msgs: state.msgs,
    bytes: state.bytes,
    oldest_age: formatDuration(Math.ceil(state.oldestAge)),
    in_flight: state.inFlight,
    resent: state.resent,
    discarded: { max_bytes: maxBytes, max_msgs: maxMsgs, max_age: maxAge, no_interest: noInterest },
    last_loss_age: lastLossAge === null ? undefined : formatDuration(Math.ceil(lastLossAge)),
    next_discard:
      nextDiscard === null
        ? undefined
        : { reason: LIMIT_NAMES[nextDiscard.reason], in: formatDuration(nextDiscard.delay) },
    replaced: state.replaced,
    removed: { ...state.removed },
    warning: omit(state.warning),
    confirm: view.confirm,
    stream_subjects: omit(view.streamSubjects.map(latin1ToUtf8)),
    confirmed: { ...state.confirmed },
    batches: state.batches && {
      confirmed: state.batches.confirmed,
      problem: omit(state.batches.problem),
    },
    overhead_bytes: state.overheadBytes,
    refused: state.refused,
    refusal: omit(state.refusal),
    damaged: state.damaged,
    lost: lostJson(state),
    losses: omit(lossesJson(state)),
    kept_bytes: omit(state.keptBytes),
    full: state.isFull,
    limits: {
      max_bytes: limits.maxBytes,
      max_msgs: limits.maxMsgs,
      max_age: formatDuration(limits.maxAge),
    },
    error: omit(state.error),
    path: omit(view.path),
  };
}

/** Why a spool cannot take messages without loss, or null. */
export function spoolFault({ peer, account, state }: SpoolView): string | null {
  const spool = `the spool for ${peer} (account ${account})`;
  if (state.error !== "") return `${spool} cannot be written: ${state.error}`;
  return state.isFull ? `${spool} is full: ${state.msgs} messages, ${state.bytes} bytes` : null;
}

export const LATEST_NOTE = "a waiting message on this subject is replaced by a newer one (latest)";

export function prefixNotes(subject: Latin1, atHub: Latin1 = subject): string[] {
  if (atHub === subject) return [];
  return [`the hub gets it on ${quoteText(latin1ToUtf8(atHub))} (prefix)`];
}

/** The lines that `explain` shows for a subject that the spool takes. */
export function spoolNotes(spool: SpoolView, subject: Latin1): string[] {
  const { peer, state } = spool;
  const waiting = `${state.msgs} waiting${state.isFull ? ", full" : ""}`;
  return [
    `the spool for ${peer} keeps messages on this subject until they can cross (${waiting})`,
    ...prefixNotes(subject, spool.subjectAtHub?.(subject)),
    ...(spool.replaces(subject) ? [LATEST_NOTE] : []),
    ...(state.refusal === "" ? [] : [`the spool keeps ${state.refusal}`]),
  ];
}
