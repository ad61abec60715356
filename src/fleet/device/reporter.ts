/** Decides when a device publishes its status: at link-up, on an important change, while its clock differs from the hub's, and hourly. */
import { type Millis, utf8Bytes } from "../../core/index.ts";
import { MAX_STATUS_BYTES, type Status } from "../contract/status.ts";
import type { State } from "./records.ts";

const HOUR: Millis = 3_600_000;
/** The budget, and its refill. A status's history, which the spool keeps short, does not count. */
const BURST_BYTES = 7000;
const BYTES_PER_DAY = 22_000;
/** The hourly status costs at most this much of the budget. That is below an hour's refill, so the budget recovers. */
const MAX_HOURLY_COST = 870;
/**
 * A status without news, as after a reconnect, must leave this much of the budget for later changes.
 * A status with problems must leave enough to report their ends, up to this much.
 */
const RESERVE_BYTES = 2500;
/** This many statuses a day may ignore the budget and the pause, if each is the first with a loss or problem. */
const MAX_ALARMS = 4;
/** After an alarm beyond the budget, this many statuses may ignore the budget too, if each ends a problem. */
const MAX_FREE_ENDS = 2;
/** The hub's receipt, the control lines, and the headers of NATS, TLS, TCP and IP. */
const OVERHEAD_BYTES = 570;
/** Each change and each retry doubles the pause before the next, until an hour passes without one. */
const MIN_PAUSE: Millis = 1000;
/** The stream's limit includes the header of a status. */
const HEADER_ROOM = 64;
const RECEIPT_TIMEOUT: Millis = 30_000;
/** Messages that are younger than this, in seconds, are on their way and are no backlog. */
const BACKLOG_AGE = 10;
/** Clocks that are closer than this, plus the round trip, agree. */
const CLOCK_TOLERANCE: Millis = 2000;
/** The pauses between the statuses after a new difference. NTP usually corrects a hub within minutes of its start. */
const CLOCK_PAUSES: readonly Millis[] = [20_000, 70_000, 240_000, 900_000];

export interface ReporterOwner {
  readonly name: string;
  readonly state: Pick<State, "reported" | "alarms" | "receipt_at">;
  status(): Status;
  /** It may read the disk, so it is added only to a status that is due. */
  history(asked: number, isFull: boolean): string;
  /** Returns whether a receipt is to be expected. `isRetry`: the last status got none. */
  send(text: string, isRetry: boolean): boolean;
}

const refill = (time: Millis): number => (time * BYTES_PER_DAY) / (24 * HOUR);

export class Reporter {
  readonly #owner: ReporterOwner;
  /** The used part of the budget at `#sentAt`. */
  #debt: number;
  #sentAt: Millis;
  #sent: Status | null = null;
  #isLinkNew = true;
  #awaitsReceipt = false;
  #isRequested = false;
  #pause = MIN_PAUSE;
  #hasNewHistory = false;
  #freeEnds = 0;
  /** The hub's time minus the device's date, and the `CLOCK_PAUSES` that are left for that difference. */
  #clockLead: Millis = 0;
  #clockPauses: Millis[] = [];

  /** The budget outlives a restart, or a device that keeps crashing would exceed it. */
  constructor(owner: ReporterOwner, now: Millis, savedDebt: number, downtime: Millis) {
    this.#owner = owner;
    this.#sentAt = now;
    this.#debt = Math.max(0, savedDebt - refill(downtime));
  }

  debt(now: Millis): number {
    return Math.max(0, Math.ceil(this.#debt - refill(now - this.#sentAt)));
  }

  linkUp(): void {
    this.#isLinkNew = true;
  }

  stored(): void {
    this.#awaitsReceipt = false;
    if (this.#sent !== null) this.#owner.state.reported = alarmsOf(this.#sent).join(" ");
  }

  historyChanged(): void {
    this.#hasNewHistory = true;
  }

  /** The wrong clock may be the hub's, and only another receipt can show its correction. */
  clocksCompared(lead: Millis, roundTrip: Millis): void {
    const isNear = (other: Millis): boolean =>
      Math.abs(lead - other) <= CLOCK_TOLERANCE + roundTrip;
    if (isNear(0)) this.#clockPauses = [];
    else if (!isNear(this.#clockLead)) this.#clockPauses = [...CLOCK_PAUSES];
    this.#clockLead = lead;
  }

  /** The next `check` sends a status outside the budget. */
  request(): void {
    this.#isRequested = true;
  }

  /** Sends a status outside the budget, because a command needs it or its receipt, or an audit has `asked`. */
  sendNow(now: Millis, asked = -1): void {
    this.#isRequested = this.#hasNewHistory = false;
    const status = { ...this.#owner.status() };
    // A command that has just arrived is no backlog, whose end would need another status.
    if (status.commands?.msgs === 1 && this.#sent?.commands === undefined) delete status.commands;
    [this.#debt, this.#sentAt, this.#sent, this.#isLinkNew] = [this.debt(now), now, status, false];
    this.#awaitsReceipt = this.#owner.send(this.#textOf(status, asked), false);
  }

  /** Call it every few seconds while the link is up. */
  check(now: Millis): void {
    if (this.#isRequested) return this.sendNow(now);
    const silence = now - this.#sentAt;
    const mayRepeat = silence >= this.#pause;
    const needsTime = silence >= (this.#clockPauses[0] ?? Infinity);
    const status = this.#owner.status();
    const isAlarm = this.#isAlarm(status);
    if (!mayRepeat && !this.#isLinkNew && !needsTime && !isAlarm) return;
    const hasChanged =
      this.#hasNewHistory || (this.#sent === null ? hasNews(status) : differs(this.#sent, status));
    const isLost = this.#awaitsReceipt && mayRepeat && silence >= RECEIPT_TIMEOUT;
    const isHourly = silence >= HOUR;
    const isImportant = isAlarm || (hasChanged && (mayRepeat || this.#sent === null)) || isHourly;
    if (!isImportant && !isLost && !this.#isLinkNew && !needsTime) return;
    const size = utf8Bytes(JSON.stringify(status) + this.#owner.name.repeat(3)).length;
    const [cost, problems] = [size + OVERHEAD_BYTES, status.problems?.length ?? 0];
    const debt = this.debt(now) + (isHourly ? Math.min(cost, MAX_HOURLY_COST) : cost);
    const isEnd = problems < (this.#sent?.problems?.length ?? 0);
    const reserve = isEnd ? 0 : Math.min(RESERVE_BYTES, isImportant ? problems * cost : Infinity);
    const isOverdrawn = debt > BURST_BYTES - reserve;
    if (isOverdrawn && isAlarm) this.#freeEnds = Math.min(problems, MAX_FREE_ENDS);
    else if (isOverdrawn && !isHourly) {
      if (this.#freeEnds === 0 || !isEnd) return;
      this.#freeEnds--;
    }
    const { state } = this.#owner;
    if (isAlarm && (isOverdrawn || (!mayRepeat && !this.#isLinkNew)))
      state.alarms = [...state.alarms, state.receipt_at].slice(-MAX_ALARMS);
    this.#hasNewHistory = false;
    if (needsTime) this.#clockPauses.shift();
    if (isHourly) this.#pause = MIN_PAUSE;
    else if (!this.#isLinkNew && (isImportant || isLost))
      this.#pause = Math.min(HOUR, 2 * (isLost ? silence : this.#pause));
    this.#debt = isOverdrawn && !isHourly ? this.debt(now) : debt;
    [this.#sentAt, this.#sent, this.#isLinkNew] = [now, status, false];
    this.#awaitsReceipt = this.#owner.send(this.#textOf(status, -1), this.#awaitsReceipt);
  }

  /** Whether the hub has yet to learn of a loss or problem. More lost readings are news once for each link. */
  #isAlarm(status: Status): boolean {
    const { state } = this.#owner;
    // Only the hub's dates measure a day across restarts.
    const oldest = state.alarms.at(-MAX_ALARMS) ?? -Infinity;
    if (Math.abs(state.receipt_at - oldest) < 24 * HOUR) return false;
    if (this.#hasNewHistory) return true;
    const [lost, ...codes] = alarmsOf(status);
    const [reported, ...known] =
      this.#isLinkNew || this.#sent === null ? state.reported.split(" ") : alarmsOf(this.#sent);
    const hasGrown = this.#isLinkNew && Number(lost) > Number(reported);
    return hasGrown || codes.some((code) => !known.includes(code));
  }

  #textOf(status: Status, asked: number): string {
    const textOf = (isFull: boolean): string =>
      JSON.stringify({ ...status, history: this.#owner.history(asked, isFull) || undefined });
    const text = textOf(asked >= 0);
    return utf8Bytes(text).length < MAX_STATUS_BYTES - HEADER_ROOM ? text : textOf(false);
  }
}

/** The number of lost readings, the causes of all losses, and the codes of the problems. */
function alarmsOf({ discards = {}, problems = [] }: Status): string[] {
  const lost = Object.entries(discards)
    .filter(([cause]) => !cause.startsWith("command_"))
    .reduce((sum, [, count]) => sum + count, 0);
  return [String(lost), ...Object.keys(discards), ...problems.map(({ code = "" }) => code)];
}

/** Waiting commands count, because the receipt tells whether they have expired. */
const hasNews = ({ discards = {}, problem, commands }: Status): boolean =>
  Object.keys(discards).length > 0 || (problem ?? commands) !== undefined;

function differs(sent: Status, status: Status): boolean {
  const facts = ({
    discards,
    problems,
    store,
    jwt_expires,
    cert_expires,
    config,
    config_hash,
  }: Status): string =>
    JSON.stringify([
      discards,
      problems,
      store?.missed_at,
      jwt_expires,
      cert_expires,
      config,
      config_hash,
    ]);
  const hasMoved = (part: "backlog" | "commands"): boolean => {
    const [had, { oldest_age: age = 0, msgs = 0 } = {}] = [sent[part]?.msgs ?? 0, status[part]];
    const hadAge = sent[part]?.oldest_age ?? 0;
    return age >= BACKLOG_AGE ? had === 0 : hadAge >= BACKLOG_AGE || (had > 0 && msgs === 0);
  };
  // The office can judge a request that the list has left out only by a complete list.
  const isListComplete = Boolean(sent.store?.more_open) && !status.store?.more_open;
  return (
    facts(sent) !== facts(status) || isListComplete || hasMoved("backlog") || hasMoved("commands")
  );
}
