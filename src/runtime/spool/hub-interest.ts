/**
 * What a site's hub may want: what it has subscribed to on its newest link that became ready. Withdrawn
 * interest counts for at least a minute, because a hub that shuts down stops its streams before its
 * links. A hub that was never reached may want anything.
 */
import { isValidInterest, type Latin1, type Link, type Millis } from "../../core/index.ts";
import { type SpoolHost, type Subjected, Subscriptions } from "../../spool/index.ts";
import type { Log } from "../../storage/index.ts";

const NOTE = "hub.interest";
/** Each segment of the log repeats the notes. A hub with more interest may want anything. */
const MAX_NOTE_BYTES = 16 * 1024;
const MAX_NOTED_SUBJECTS = 1024;
/** Each new list costs a sync, so a hub whose interest keeps changing gets one only this often. */
const NOTE_INTERVAL: Millis = 10_000;
const MAX_SUBJECTS = 16_384;
const SWEEP_INTERVAL: Millis = 60_000;
const ALL = ">" as Latin1;
const UNDERSCORE = 95;

export class HubInterest {
  readonly #log: Log;
  readonly #host: SpoolHost;
  #index: Subscriptions;
  /** The link's interest since the last sweep, and since the one before. */
  #recent = new Set<Latin1>();
  #earlier = new Set<Latin1>();
  #sweepAt: Millis = 0;
  #isChanged = false;
  /** The list that is yet to be written. */
  #unwritten: string | null = null;
  /** Set during the pause after a write. */
  #cancelPause: (() => void) | null = null;

  constructor(log: Log, host: SpoolHost) {
    this.#log = log;
    this.#host = host;
    this.#index = indexOf((log.getNote(NOTE) ?? ALL).split(" ") as Latin1[]);
  }

  linkUp(): void {
    this.#recent = new Set();
    this.#sweepAt = 0;
  }

  subscribed(subject: Latin1): void {
    if (!this.#add(subject) || this.#earlier.has(subject)) return;
    if (isValidInterest(subject)) this.#index.add([this.#recent.has(ALL) ? ALL : subject]);
    this.#isChanged = true;
  }

  /** Call it while the link is ready. Each PONG leads here, so an idle link needs no timer. */
  save(link: Link): void {
    const now = this.#host.now();
    const isDue = now >= this.#sweepAt;
    if (isDue) {
      this.#sweepAt = now + SWEEP_INTERVAL;
      this.#earlier = this.#recent;
      this.#recent = new Set();
      for (const { subject } of link.subs?.values() ?? []) this.#add(subject);
    } else if (!this.#isChanged) return;
    this.#isChanged = false;
    if (isDue) this.#index = indexOf(this.#earlier.union(this.#recent));
    const isLong = Math.max(this.#earlier.size, this.#recent.size) > MAX_NOTED_SUBJECTS;
    // The "$" keeps the note of a hub without interest from being empty.
    const text = isLong ? ALL : ["$", ...this.#earlier.union(this.#recent)].sort().join(" ");
    this.#unwritten = text.length > MAX_NOTE_BYTES ? ALL : text;
    if (this.#cancelPause === null) this.#write();
  }

  /** Call it before the spool closes. */
  stop(): void {
    this.#write();
    this.#cancelPause?.();
    this.#cancelPause = null;
  }

  mayWant(m: Subjected): boolean {
    return m.bytes[m.subjectStart] === UNDERSCORE || this.#index.match(m);
  }

  /** After a power cut, an outdated list would withhold a subject from the hub. */
  #write(): void {
    const [log, text] = [this.#log, this.#unwritten];
    this.#cancelPause?.();
    this.#unwritten = this.#cancelPause = null;
    if (text === null || text === log.getNote(NOTE)) return;
    log.setNote(NOTE, text);
    log.sync(() => {});
    this.#cancelPause = this.#host.after(NOTE_INTERVAL, () => this.#write());
  }

  /** Returns whether the subject is new. Inboxes come and go all the time, so none is listed. */
  #add(subject: Latin1): boolean {
    const recent = this.#recent;
    if (/^(_|\$LDS\.)/.test(subject) || recent.has(subject) || recent.has(ALL)) return false;
    recent.add(recent.size < MAX_SUBJECTS ? subject : ALL);
    return true;
  }
}

const indexOf = (subjects: Iterable<Latin1>): Subscriptions =>
  new Subscriptions([...subjects].filter((one) => isValidInterest(one)));
