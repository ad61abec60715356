/**
 * Logs which subjects the permissions of a leaf link block, and by which rule: once per subject, up
 * to a limit per peer. The record outlives the link, because a hub closes the link at each
 * violation. It stores hashes, because the peer controls the length of subjects and server names.
 */
import { goQuote, type Latin1, latin1Bytes, utf8ToLatin1 } from "../../bytes/ascii.ts";
import type { Millis } from "../../contract/contract.ts";
import type { RoutingHost } from "../host.ts";
import { peerName } from "../explain/explain.ts";
import { receiveRule, type Reason, sendRule } from "../explain/explain-rules.ts";
import { hashBytes } from "../../subject/hash.ts";
import type { Link } from "../../model/link/link.ts";

/** The most peers remembered. The denials of an evicted peer are logged again. */
const MAX_PEERS = 1024;
/** Peers are identified by this many characters of their name. */
const MAX_NAME = 128;
/** After this time the same subject is logged again. */
const LOG_AGAIN_AFTER: Millis = 3_600_000;

interface LoggedSubjects {
  readonly since: Millis;
  /** The hashes of the subjects that were logged. */
  readonly subjects: Set<number>;
}

const WORDS = {
  out: "is not sent to",
  in: "is not taken from",
  interest: "may not be subscribed to by",
} as const;

const DENIED = { out: "deliver", in: "publish", interest: "subscribe" } as const;

export class DenialLog {
  readonly #engine: RoutingHost;
  readonly #logged = new Map<number, LoggedSubjects>();
  /** Caches the last hash, since one message may be denied for thousands of links and groups. */
  #last = { subject: "", hash: 0 };

  constructor(engine: RoutingHost) {
    this.#engine = engine;
  }

  /** Records that the link's permissions denied a message, or the peer's interest in `subject`. */
  note(link: Link, what: keyof typeof WORDS, subject: Latin1): void {
    this.#engine.observer.denied?.(link, DENIED[what], subject);
    const logged = this.#of(link, what);
    if (subject !== this.#last.subject) this.#last = { subject, hash: this.#hash(subject) };
    const { hash } = this.#last;
    if (logged.subjects.has(hash)) return;
    const { loggedRefusals } = this.#engine.options.bounds;
    if (logged.subjects.size > loggedRefusals) {
      this.#engine.limits.report("logged_refusals", link.account.name);
      return;
    }
    const reason = what === "in" ? receiveRule(link, subject) : sendRule(link, subject);
    logged.subjects.add(hash);
    this.#log("warn", link, what, subject, reason);
    if (logged.subjects.size > loggedRefusals) {
      this.#engine.log("warn", link, "More subjects like this follow, which are not logged");
    }
  }

  /** Records a message stopped at a JetStream domain border. Logged once per rule, as a notice. */
  noteBorder(link: Link, what: "out" | "in", subject: Latin1): void {
    const reason = what === "in" ? receiveRule(link, subject) : sendRule(link, subject);
    const { subjects } = this.#of(link, `${what} border`);
    const hash = this.#hash(utf8ToLatin1(reason?.entry ?? ""));
    if (subjects.has(hash)) return;
    subjects.add(hash);
    this.#log("notice", link, what, subject, reason);
  }

  #log(
    level: "warn" | "notice",
    link: Link,
    what: keyof typeof WORDS,
    subject: Latin1,
    reason: Reason | null,
  ): void {
    const why = reason === null ? "permissions of the link" : reason.text;
    this.#engine.log(level, link, `${goQuote(subject)} ${WORDS[what]} ${peerName(link)}: ${why}`);
  }

  #hash(text: Latin1): number {
    const bytes = latin1Bytes(text);
    return hashBytes(this.#engine.accounts.hashKey, bytes, 0, bytes.length);
  }

  #of(link: Link, what: string): LoggedSubjects {
    const name = `${what} ${link.account.name} ${link.name.slice(0, MAX_NAME)}`;
    const key = this.#hash(utf8ToLatin1(name));
    const { now } = this.#engine;
    let logged = this.#logged.get(key);
    if (logged === undefined || now - logged.since > LOG_AGAIN_AFTER) {
      const [oldest] = this.#logged.keys();
      if (this.#logged.size >= MAX_PEERS && oldest !== undefined) this.#logged.delete(oldest);
      logged = { since: now, subjects: new Set() };
      this.#logged.set(key, logged);
    }
    return logged;
  }
}
