/**
 * The health of a leaf link, computed from its `/linkz` entry. `frond links`, the dashboard, the
 * library and a device's status all show this result. Its texts can contain what a peer sent.
 */
import { commas, counted } from "../core/index.ts";
import { parseDuration } from "../core/bytes/duration.ts";
import type { LinkError } from "./link-errors.ts";
import {
  type AcceptedEntry,
  DUPLICATE_NAME,
  type RemoteEntry,
  roughDuration,
  shortCause,
  type SpoolEntry,
} from "./link-status.ts";

/** What a spool has lost since its folder was created, and what it is about to lose. */
export interface SpoolHealth {
  /** The messages that wait. */
  readonly msgs: number;
  readonly bytes: number;
  /** In milliseconds; 0 if the spool is empty. */
  readonly oldestAge: number;
  /** Discarded and damaged messages together. */
  readonly lost: number;
  /**
   * The causes of `lost`, the most frequent first: `max_age`, `max_bytes`, `max_msgs`, `no_interest`
   * or `damaged`. `text` is such as "older than max_age".
   */
  readonly losses: readonly {
    readonly cause: string;
    readonly count: number;
    readonly text: string;
  }[];
  /** A limit or a damaged file cost a message in the last minute, or during the present outage. */
  readonly isLosing: boolean;
  readonly isFull: boolean;
  /** The milliseconds until discarding begins at the present rate, or null if it will not. */
  readonly discardsIn: number | null;
  /** The limit that `discardsIn` is about, such as `max_age`, or "". */
  readonly nextLimit: string;
  /** A sentence about a spool that is losing messages, is full or cannot be written, or "". */
  readonly alarm: string;
}

export interface LinkHealth {
  /** `warning`: up, with a problem. `off`: disabled or stopped on purpose. */
  readonly level: "up" | "warning" | "down" | "off";
  /** Everything in a few sentences. A spool's alarm comes first. */
  readonly text: string;
  /** Only the connection: "Down for 3 min: the hub's certificate expired. Next attempt in 12 s". */
  readonly connection: string;
  /** The messages that the link dropped outside a spool. */
  readonly dropped: number;
  /** Why the last attempt failed or the last link ended, or null. It stays while the link is up. */
  readonly error: LinkError | null;
  /** Null without a spool. */
  readonly spool: SpoolHealth | null;
  /** The work queues that a server behind the link copies, with the messages that wait in them. */
  readonly outboxes: readonly {
    readonly stream: string;
    readonly msgs: number;
    readonly bytes: number;
    /** In milliseconds; 0 if the outbox is empty. */
    readonly oldestAge: number;
  }[];
}

const MINUTE = 60_000;
/** A link that is up has a warning if its backlog will reach a limit within this time. */
const WARNING_TIME = 60 * MINUTE;

const LOSS_TEXTS: ReadonlyMap<string, string> = new Map([
  ["max_age", "older than max_age"],
  ["max_bytes", "over max_bytes"],
  ["max_msgs", "over max_msgs"],
  ["no_interest", "without a subscriber"],
  ["damaged", "damaged on disk"],
]);

const messages = (count: number): string => counted(count, "message");

function millis(duration: string | undefined): number | null {
  const value = parseDuration(duration ?? "");
  return typeof value === "number" ? value : null;
}

interface SpoolProblem {
  readonly code: "spool_failed" | "spool_full" | "readings_waiting";
  /** `ofSpool` continues "The spool", and `text` continues a device's name. */
  readonly ofSpool: string;
  readonly text: string;
  readonly isAlarm: boolean;
}

/** A spool's lasting faults, for its link's health and for a device's status. */
export function spoolProblems({
  error,
  full,
  refusal,
}: Pick<SpoolEntry, "error" | "full" | "refusal">): SpoolProblem[] {
  const rows = [
    [error, "spool_failed", `cannot be written (${error})`, `cannot write its spool: ${error}`],
    [full, "spool_full", "is full", "has a full spool"],
    [refusal, "readings_waiting", `keeps ${refusal}`, `keeps ${refusal}`],
  ] as const;
  // Readings that wait are safe, so they raise no alarm and change no exit code.
  return rows.flatMap(([applies, code, ofSpool, text]) =>
    applies ? { code, ofSpool, text, isAlarm: code !== "readings_waiting" } : [],
  );
}

/** `outage` is how long the link has been down, or 0. */
export function spoolHealth(spool: SpoolEntry, outage: number): SpoolHealth {
  const losses = Object.entries({
    ...spool.discarded,
    damaged: spool.damaged ?? 0,
    ...spool.lost,
  })
    .filter(([, count]) => count > 0)
    .map(([cause, count]) => ({ cause, count, text: LOSS_TEXTS.get(cause) ?? cause }))
    .sort((a, b) => b.count - a.count);
  const lost = losses.reduce((sum, { count }) => sum + count, 0);
  const isLosing = (millis(spool.last_loss_age) ?? Infinity) <= Math.max(MINUTE, outage);
  const states = [
    ...spoolProblems(spool).flatMap(({ isAlarm, ofSpool }) => (isAlarm ? ofSpool : [])),
    ...(isLosing ? [`has ${lossText({ lost, losses })}`] : []),
  ];
  return {
    msgs: spool.msgs,
    bytes: spool.bytes,
    oldestAge: millis(spool.oldest_age) ?? 0,
    lost,
    losses,
    isLosing,
    isFull: spool.full,
    discardsIn: millis(spool.next_discard?.in),
    nextLimit: spool.next_discard?.reason ?? "",
    alarm: states.length === 0 ? "" : `The spool ${states.join(" and ")}`,
  };
}

/** "5,069 older than max_age, 2 damaged on disk". */
export const lossCauses = ({ losses }: Pick<SpoolHealth, "losses">): string =>
  losses.map(({ count, text }) => `${commas(count)} ${text}`).join(", ");

function lossText({ lost, losses }: Pick<SpoolHealth, "lost" | "losses">): string {
  const verb = losses.some(({ cause }) => cause === "damaged") ? "lost" : "discarded";
  const causes = losses.length === 1 ? losses[0]?.text : lossCauses({ losses });
  return `${verb} ${messages(lost)} (${causes})`;
}

/** What a spool's alarm does not say: earlier losses, the backlog's age, and the forecast. */
function spoolSentences(spool: SpoolHealth, isUp: boolean): string[] {
  const { msgs, oldestAge, discardsIn, nextLimit } = spool;
  const sentences = spool.lost > 0 && !spool.isLosing ? [`The spool has ${lossText(spool)}`] : [];
  if (msgs > 0 && (!isUp || oldestAge >= MINUTE || discardsIn !== null))
    sentences.push(`The oldest waiting message is ${roughDuration(oldestAge)} old`);
  if (discardsIn !== null && !spool.isLosing && !spool.isFull)
    sentences.push(`Discarding begins in ${roughDuration(discardsIn)} (${nextLimit})`);
  return sentences;
}

/** Describes a leaf node that is not connected, as `connection` says, and its spool at the hub. */
export function absentLeafText(connection: string, spool: SpoolHealth | null): string {
  if (spool === null) return connection;
  return [spool.alarm, connection, ...spoolSentences(spool, false)].filter(Boolean).join(". ");
}

/** Describes an entry of `remotes` or `accepted`. `now` is the report's `now`. */
export function linkHealth(entry: RemoteEntry | AcceptedEntry, now: string): LinkHealth {
  const changed = "state" in entry ? (entry.silent_since ?? entry.changed) : entry.since;
  const age = Date.parse(now) - Date.parse(changed);
  const { level, text: connection } = connectionOf(entry, age, now);
  const isUp = level === "up" || level === "warning";
  const spool = entry.spool === undefined ? null : spoolHealth(entry.spool, isUp ? 0 : age);
  const { dropped, unconfirmed = 0 } = entry.out;
  const discarded = Object.values(("state" in entry && entry.fleet?.discarded) || {});
  const commands = discarded.reduce((sum, count) => sum + count, 0);
  const isAtRisk = spool !== null && (spool.discardsIn ?? Infinity) < WARNING_TIME;
  const queueError = ("state" in entry && entry.fleet?.error) || "";
  const diverged = entry.diverged_mirrors ?? [];
  const outboxes = (entry.outboxes ?? []).map(({ oldest_age, ...rest }) => ({
    ...rest,
    oldestAge: millis(oldest_age) ?? 0,
  }));
  const sentences = [
    spool?.alarm,
    connection,
    ...diverged.map(({ stream, error }) => `Stream ${stream}: ${error}`),
    !connection.includes(queueError) && `The device cannot store commands: ${queueError}`,
    "state" in entry && entry.fleet?.wait,
    ...(spool === null ? [] : spoolSentences(spool, isUp)),
    !isUp && entry.spool?.warning,
    ...outboxes.map((outbox) => outboxSentence(outbox, isUp)),
    dropped > 0 && `The link has dropped ${messages(dropped)}`,
    unconfirmed > 0 &&
      `${messages(unconfirmed)} may be lost, because a connection ended before the hub's confirmation`,
    commands > 0 && `The device has discarded ${commas(commands)} of its commands`,
  ];
  return {
    level:
      level === "up" && (isAtRisk || Boolean(spool?.alarm) || diverged.length > 0)
        ? "warning"
        : level,
    text: sentences.filter(Boolean).join(". "),
    connection,
    dropped,
    error: errorOf(entry),
    spool,
    outboxes,
  };
}

function outboxSentence(
  { stream, msgs, oldestAge }: LinkHealth["outboxes"][number],
  isUp: boolean,
): string {
  if (msgs === 0 || (isUp && oldestAge < MINUTE)) return "";
  return `The outbox ${stream} holds ${messages(msgs)}. The oldest waiting message is ${roughDuration(oldestAge)} old`;
}

function errorOf(entry: RemoteEntry | AcceptedEntry): LinkError | null {
  if (!("state" in entry) || entry.last_error === undefined) return null;
  const { last_cause: code = "", last_error: detail, last_error_text: text } = entry;
  return { code, text: text ?? shortCause(detail), detail };
}

/** Whether the last error dates from before the link was last up or disabled, and so explains no outage. */
export const isErrorOld = ({ last_error_at: at = "", changed }: RemoteEntry): boolean =>
  Date.parse(at) < Date.parse(changed);

function connectionOf(
  entry: RemoteEntry | AcceptedEntry,
  time: number,
  now: string,
): Pick<LinkHealth, "level" | "text"> {
  const age = roughDuration(time);
  if ("state" in entry && entry.silent_since !== undefined)
    return {
      level: "down",
      text: `Down for ${age}: the connection is open, but the hub does not answer`,
    };
  if (!("state" in entry) || entry.state === "up") {
    const problem = problemWhileUp(entry, now);
    if (problem === null) return { level: "up", text: `Up for ${age}` };
    return { level: "warning", text: `Up for ${age}, but ${problem}` };
  }
  if (entry.state === "disabled") return { level: "off", text: `Disabled for ${age}` };
  if (entry.state === "stopped") return { level: "off", text: `Stopped for ${age}` };
  const error = isErrorOld(entry) ? null : errorOf(entry);
  const isDue = error === null && Date.parse(entry.next_retry ?? "") <= Date.parse(now);
  const sentences = [`Down for ${age}${error === null ? "" : `: ${error.text}`}`];
  if (entry.state !== "waiting" || isDue) sentences.push("Connecting now");
  else if (entry.next_retry !== undefined) {
    // Round up, so that a pending attempt is never "in 0 s".
    const wait = Math.max(1, Date.parse(entry.next_retry) - Date.parse(now)) + 999;
    sentences.push(`Next attempt in ${roughDuration(wait)}`);
  }
  return { level: "down", text: sentences.join(". ") };
}

function problemWhileUp(entry: RemoteEntry | AcceptedEntry, now: string): string | null {
  const { duplicate_name, spool } = entry;
  const { suspect_since: suspectSince, fleet } =
    "state" in entry ? entry : ({} as Partial<RemoteEntry>);
  if (suspectSince !== undefined)
    return `suspect for ${roughDuration(Date.parse(now) - Date.parse(suspectSince))}: the hub does not answer`;
  if (duplicate_name !== undefined) return DUPLICATE_NAME;
  const problem = spool && spoolProblems(spool).find(({ isAlarm }) => !isAlarm);
  if (problem !== undefined) return `the spool ${problem.ofSpool}`;
  if (spool?.warning !== undefined) return spool.warning.replace(/^T/, "t").replace(/\.$/, "");
  return fleet?.problem === undefined ? null : `the device ${fleet.problem}`;
}
