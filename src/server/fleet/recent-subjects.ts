/** Remembers which subjects a device's programs publish, and with which login, to judge a change by them. */
import {
  type AuthRequest,
  clientAuthRequest,
  crc32c,
  type Engine,
  latin1ToUtf8,
  type Link,
  type Message,
  type Millis,
  subjectOf,
} from "../../core/index.ts";
import { RECENT_TIME } from "./reading-paths.ts";

const [MAX_SUBJECTS, MAX_SUBJECT_BYTES] = [1024, 512];
/** A full table starts again after this time, so that subjects with an ID cannot occupy it forever. */
const FULL_TIME: Millis = 60_000;
const [DOLLAR, UNDERSCORE] = [36, 95];

export interface RecentSubject {
  readonly subject: string;
  /** These describe its last message. The login outlives a sensor that connects for each reading. */
  at: Millis;
  hasReply: boolean;
  login: AuthRequest;
}

export class RecentSubjects {
  readonly #engine: Engine;
  readonly #account: string;
  /** By the subject's checksum. */
  readonly #subjects = new Map<number, RecentSubject>();
  readonly #logins = new WeakMap<Link, AuthRequest>();
  #clearedAt: Millis;
  #missedAt: Millis = -Infinity;

  constructor(engine: Engine, account: string) {
    this.#engine = engine;
    this.#account = account;
    this.#clearedAt = engine.now;
  }

  /** False if a recent subject did not fit. */
  get isComplete(): boolean {
    return this.#missedAt < this.#engine.now - RECENT_TIME;
  }

  get list(): RecentSubject[] {
    const all = [...this.#subjects.values()];
    const since = Math.max(...all.map(({ at }) => at)) - RECENT_TIME;
    // The fast path for repeated messages does not update `at`.
    return all.filter(({ at, login }) => at >= since || this.#engine.links.has(login.link));
  }

  loginOf(link: Link): AuthRequest {
    const known = this.#logins.get(link);
    if (known !== undefined) return known;
    const login = { ...clientAuthRequest(this.#engine, link), isAgain: true, isWaiting: always };
    this.#logins.set(link, login);
    return login;
  }

  /** HOT PATH. */
  readonly published = (link: Link, m: Message): void => {
    const first = m.bytes[m.subjectStart];
    if (first === DOLLAR || first === UNDERSCORE || link.account.name !== this.#account) return;
    const key = crc32c(m.bytes, m.subjectStart, m.subjectEnd, 0) >>> 2;
    const known = this.#subjects.get(key);
    if (known === undefined) return this.#add(key, link, m);
    known.at = this.#engine.now;
    known.hasReply = m.replyEnd !== 0;
    if (known.login.link !== link.id) known.login = this.loginOf(link);
  };

  #add(key: number, link: Link, m: Message): void {
    const { now } = this.#engine;
    const isFull = this.#subjects.size >= MAX_SUBJECTS;
    if (!isFull && m.subjectEnd - m.subjectStart <= MAX_SUBJECT_BYTES) {
      const subject = latin1ToUtf8(subjectOf(m));
      this.#subjects.set(key, {
        subject,
        at: now,
        hasReply: m.replyEnd !== 0,
        login: this.loginOf(link),
      });
      return;
    }
    this.#missedAt = now;
    if (!isFull || now < this.#clearedAt + FULL_TIME) return;
    this.#subjects.clear();
    this.#clearedAt = now;
  }
}

const always = (): boolean => true;
