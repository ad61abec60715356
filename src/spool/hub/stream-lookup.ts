/**
 * Asks the hub's JetStream API which streams store the spool's subjects: `STREAM.NAMES` for each
 * subject, then `STREAM.INFO` for each stream. Interest cannot show this, because a stream without
 * a leader has none, and that of a stream looks like that of a subscriber.
 *
 * A lookup starts only when a message needs its result, so an idle link and a link whose subjects
 * are all known cost no bytes. Sending waits briefly for the answer. After that, messages are sent
 * as undecided: subscribers get them, and the spool keeps them until the answer arrives.
 */
import {
  collide,
  goQuote,
  isValidLiteral,
  isValidSubject,
  json,
  type Latin1,
  latin1ToUtf8,
  type Millis,
  utf8ToLatin1,
} from "../../core/index.ts";
import { retryDelay } from "../sending/holds.ts";
import { API_ERROR, type HubLink, type Requests } from "./requests.ts";
import type { StoredSubjects } from "./stored-subjects.ts";

const ANSWER_WAIT: Millis = 1000;
/** For a cluster member without JetStream, whose cluster probably has none. */
const SHORT_ANSWER_WAIT: Millis = 200;
/**
 * A cluster is silent both for an account without JetStream and in its first 10 seconds without a
 * leader. After those, it answers with `UNAVAILABLE`.
 */
const CLUSTER_SILENCE: Millis = 15_000;
const UNAVAILABLE = 10008;
const NOT_FOUND = 10059;
/** A hub that shuts down lists no streams, so a subject must be missing this long to be forgotten. */
const FORGET_AFTER: Millis = 15_000;
const MAX_STREAMS = 128;

/** The members of both answers. */
const ANSWER = json.struct("ApiResponse", {
  type: json.string,
  error: json.nullable(API_ERROR),
  streams: json.listOf(json.string),
  config: json.struct("StreamConfig", { subjects: json.listOf(json.string), no_ack: json.bool }),
});
type Answer = json.ValueOf<typeof ANSWER>;

export interface LookupOwner {
  readonly link: HubLink;
  readonly requests: Requests;
  readonly stored: StoredSubjects;
  readonly subjects: readonly Latin1[];
  readonly now: Millis;
  /** A lookup has ended. `hasForgotten` says that a subject is no longer stored. */
  lookedUp(hasForgotten: boolean): void;
}

interface Round {
  readonly names: Set<string>;
  readonly found: Set<Latin1>;
  unanswered: number;
  /** The hub has JetStream for this account, although it may not have given a full answer. */
  hasJetStream: boolean;
  cancelTimeout(): void;
}

export class StreamLookup {
  /** Sending should wait for the answer. */
  isAwaited = false;
  /** A stream may store subjects that are not known yet. */
  isUndecided = false;
  /** The last lookup got a full answer. */
  isAnswered = false;
  /** The hub has said that it cannot answer yet. */
  isUnavailable = false;
  /** A stream with `no_ack` stores some of the subjects. */
  hasSilentStream = false;
  nextAt: Millis = Infinity;
  readonly #owner: LookupOwner;
  readonly #missingSince = new Map<Latin1, Millis>();
  #round: Round | null = null;
  #startedAt: Millis = 0;
  #heardAt: Millis = 0;
  /** The API has never answered, so nothing waits for further lookups. */
  #isSilent = false;

  constructor(owner: LookupOwner) {
    this.#owner = owner;
  }

  get isPossible(): boolean {
    const { link } = this.#owner;
    return link.apiPrefix !== "" && link.mayRequest(`${link.apiPrefix}STREAM.NAMES`);
  }

  /** Starts a lookup, unless one is running or the hub cannot be asked. */
  start(isAwaited: boolean): void {
    if (this.#round !== null || this.isUndecided || !this.isPossible) return;
    this.isUndecided = !this.#isSilent;
    this.isAwaited = isAwaited && !this.#isSilent;
    this.#startedAt = this.#heardAt = this.#owner.now;
    this.#ask();
  }

  run(now: Millis): void {
    if (now >= this.nextAt) this.#ask();
  }

  #ask(): void {
    this.nextAt = Infinity;
    this.#round = {
      names: new Set(),
      found: new Set(),
      unanswered: 0,
      hasJetStream: false,
      cancelTimeout() {},
    };
    const round = this.#round;
    for (const subject of this.#owner.subjects) {
      const body = { subject: latin1ToUtf8(subject) };
      this.#request(round, "STREAM.NAMES", body, (answer) => this.#gotNames(round, answer));
    }
  }

  /** `read` returns false for an answer that decides nothing. */
  #request(
    round: Round,
    api: string,
    body: object | null,
    read: (answer: Answer) => boolean,
  ): void {
    const { link, requests } = this.#owner;
    if (!link.mayRequest(link.apiPrefix + api)) return;
    let isAnswered = false;
    round.unanswered++;
    requests.send(link.apiPrefix + api, body, ANSWER, (answer) => {
      if (isAnswered || answer.type?.startsWith("io.nats.jetstream") !== true) return;
      // A late answer still adds its subjects.
      if (!read(answer)) return;
      isAnswered = true;
      if (--round.unanswered === 0 && round === this.#round) this.#complete(round);
    });
    if (round !== this.#round) return;
    round.cancelTimeout();
    const wait = link.hasJetStream ? ANSWER_WAIT : SHORT_ANSWER_WAIT;
    round.cancelTimeout = requests.timeout(wait, () => this.#timedOut(round));
  }

  #gotNames(round: Round, answer: Answer): boolean {
    const error = answer.error?.err_code;
    round.hasJetStream ||= error === undefined || error === UNAVAILABLE;
    for (const name of answer.streams ?? []) {
      const isValid = isValidLiteral(utf8ToLatin1(name)) && name.length < 256;
      if (!isValid || round.names.has(name) || round.names.size === MAX_STREAMS) continue;
      round.names.add(name);
      this.#request(round, `STREAM.INFO.${name}`, null, (info) => this.#gotInfo(round, info));
    }
    return error !== UNAVAILABLE;
  }

  #gotInfo(round: Round, answer: Answer): boolean {
    const { stored, subjects } = this.#owner;
    const { config } = answer;
    if (config === undefined) return answer.error?.err_code === NOT_FOUND;
    if (config.no_ack === true) return (this.hasSilentStream = true);
    for (const subject of (config.subjects ?? []).map(utf8ToLatin1)) {
      if (!isValidSubject(subject) || !subjects.some((own) => collide(own, subject))) continue;
      if (stored.add("listed", subject)) round.found.add(subject);
    }
    return true;
  }

  #timedOut(round: Round): void {
    const { link, now } = this.#owner;
    this.isAwaited = false;
    if (round.hasJetStream) this.#heardAt = now;
    const mayBeStarting = link.hasJetStream && link.isClustered && !this.#isSilent;
    const isPatient = mayBeStarting || this.isAnswered || this.isUnavailable;
    if (round.hasJetStream || (isPatient && now - this.#heardAt < CLUSTER_SILENCE)) {
      this.isUndecided = true;
      this.isUnavailable ||= round.hasJetStream;
      // The round stays open until then, for a hub that is only slow.
      this.nextAt = now + Math.min(retryDelay(now - this.#startedAt), CLUSTER_SILENCE / 3);
    } else this.#end(false, false);
  }

  #complete(round: Round): void {
    round.cancelTimeout();
    this.nextAt = Infinity;
    this.#end(round.hasJetStream, round.hasJetStream && this.#forgetMissing(round.found));
  }

  #end(isAnswered: boolean, hasForgotten: boolean): void {
    this.#round = null;
    this.isAwaited = this.isUndecided = this.isUnavailable = false;
    this.isAnswered = isAnswered;
    this.#isSilent = !isAnswered;
    this.#owner.lookedUp(hasForgotten);
  }

  #forgetMissing(found: ReadonlySet<Latin1>): boolean {
    const { stored, link, now } = this.#owner;
    let hasForgotten = false;
    for (const subject of stored.of("listed")) {
      const since = this.#missingSince.get(subject) ?? now;
      this.#missingSince.delete(subject);
      if (found.has(subject)) continue;
      if (now < since + FORGET_AFTER) {
        this.#missingSince.set(subject, since);
        this.nextAt = Math.min(this.nextAt, since + FORGET_AFTER);
        continue;
      }
      stored.remove("listed", (one) => one === subject);
      link.log("notice", `no longer finds a stream for ${goQuote(subject)}`);
      hasForgotten = true;
    }
    return hasForgotten;
  }
}
