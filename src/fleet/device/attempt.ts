/** One try to have a command done: it is stored, handed over, and then watched until it ends. */
import {
  type Account,
  type Handover,
  type HandoverState,
  type IntakePort,
  isOpen,
  type Latin1,
  type Link,
  type Millis,
  readerOf,
  removeHeader,
  removeHeadersWithPrefix,
  type Subscription,
} from "../../core/index.ts";
import { TTL_HEADER } from "../contract/request.ts";
import { type Content, DELIVERED_HEADER, headerBytes } from "./headers.ts";
import { type Command, type CommandQueue, MAX_IN_PROCESS_ATTEMPTS } from "./queue.ts";
import { isHandler } from "./subscribers.ts";

/** After this many attempts, a plain command lets other subjects go first. */
export const USUAL_ATTEMPTS = 3;
/** A program behind another server has this long to answer after its subscription or link has gone. */
const WITHDRAWAL_TIME: Millis = 5000;
/** An attempt that has not crashed its program in this time lets most others share the connection. */
const TRIAL_TIME: Millis = 5000;
/** A handler that takes longer for a plain command is reported. */
const OVERDUE_TIME: Millis = 600_000;

/**
 * - `confirmed`: a program has read a command that needs no answer, or acknowledged a request over MQTT 3.
 * - `unread`: no program has got the command, so the attempt does not count.
 * - `ended`: every handler that got it has ended.
 */
export type Outcome = "confirmed" | "unread" | "ended" | "timeout";

export class Attempt {
  readonly command: Command;
  /** 1 for a command's first attempt. */
  readonly number: number;
  phase: "storing" | "storeFailed" | "stored" | "handedOver" = "storing";
  /** The links that will get the command, and then those that have got it. */
  links: readonly Link[] = [];
  /** The number of `busyLinks` when the dispatcher last looked. */
  busyCount = 0;
  /** It was counted as an attempt at a handler in this process. */
  isInProcess = false;
  /** A later command of the subject has begun while this request was unanswered. */
  isOvertaken = false;
  readonly deadlines = { answer: Infinity, withdrawal: Infinity, trial: Infinity };
  readonly #isLastInProcess: boolean;
  #handovers: readonly Handover[] = [];
  #held: readonly Link[] = [];

  constructor(command: Command, { attempts, inProcessAttempts }: CommandQueue) {
    this.command = command;
    this.number = (attempts.get(command) ?? 0) + 1;
    this.#isLastInProcess = inProcessAttempts.get(command) === MAX_IN_PROCESS_ATTEMPTS - 1;
  }

  /** When the subject's next plain command may follow. The running handler may be waiting for it. */
  get successorAt(): Millis {
    const isRunning = this.#handovers.some(({ state }) => state === "running");
    return isRunning && this.command.request === null ? this.deadlines.trial : Infinity;
  }

  /** The links that have yet to read the command. They get no other until then. */
  get busyLinks(): readonly Link[] {
    if (this.phase !== "handedOver") return this.links;
    return this.#handovers.filter(({ state }) => state === "sent").map(({ link }) => link);
  }

  /**
   * Whether it must stay off the connections of a running attempt, because one of the two may crash
   * the program while the other has no attempt to spare.
   */
  avoids(other: Attempt, now: Millis): boolean {
    if (this.command.request === null && this.number === 1) return false;
    if (this.command.request?.needsAnswer === false && other.isIgnored(now)) return false;
    const pair = [this, other];
    const areCarefulRequests = pair.every((one) => one.#isCareful && one.command.request !== null);
    if (areCarefulRequests && pair.some(({ number }) => number > 1)) return true;
    return pair.some((one) => one.#isCareful) && now < other.deadlines.trial;
  }

  /** One program can have several connections, so a request's last repeat runs beside no other repeat. */
  excludes(other: Attempt): boolean {
    const areRepeats = [this, other].every(
      ({ number, command }) => number > 1 && command.request !== null,
    );
    return areRepeats && (this.#isLast || other.#isLast);
  }

  /** Call it at the handover. */
  setDeadlines(now: Millis): void {
    this.deadlines.answer = now + (this.command.request?.timeout ?? OVERDUE_TIME);
    this.deadlines.trial = now + TRIAL_TIME;
  }

  /** Only handlers get `reply`, so that no stream or observer answers a request. */
  handOver(
    port: IntakePort,
    account: Account,
    subs: readonly Subscription[],
    message: Content & { readonly subject: Latin1; readonly reply: string },
  ): void {
    const { command } = this;
    const header = removeHeader(message.header, DELIVERED_HEADER);
    const copy = {
      subject: message.subject,
      reply: "",
      header: headerBytes(header),
      payload: message.payload,
    };
    const handlers = subs.filter((sub) => isHandler(command, sub));
    const others = subs.filter((sub) => !isHandler(command, sub));
    this.#handovers = port.handOver(account, handlers, { ...copy, reply: message.reply });
    this.links = this.#handovers.map(({ link }) => link);
    this.phase = "handedOver";
    if (this.links.length === 0) return;
    const isStream = (sub: Subscription): boolean =>
      readerOf(sub).receiver?.allowsTtl !== undefined;
    const isServed = ({ link }: Subscription): boolean =>
      link.kind.isServer && this.links.includes(link);
    port.publishTo(
      account,
      others.filter((sub) => !isStream(sub) && !isServed(readerOf(sub))),
      copy,
    );
    if (this.number > USUAL_ATTEMPTS) return;
    // A local stream must not refuse the command for headers that were meant for the hub's.
    const unconditional = removeHeadersWithPrefix(header, "Nats-Expected-");
    for (const stream of others.filter(isStream)) {
      const kept = readerOf(stream).receiver?.allowsTtl?.()
        ? unconditional
        : removeHeader(unconditional, TTL_HEADER);
      port.publishTo(account, [stream], { ...copy, header: headerBytes(kept) });
    }
  }

  /** Null while it goes on. `hasHandler` tells whether the subject has a handler now. */
  check(now: Millis, hasHandler: () => boolean): Outcome | null {
    for (const handover of this.#handovers) handover.check(now);
    const { request } = this.command;
    if (request?.needsAnswer === true) return this.#checkRequest(now, hasHandler);
    const isLate = request !== null && now >= this.deadlines.answer;
    return this.#checkCommand() ?? (isLate ? "timeout" : null);
  }

  /** Only MQTT clients have the request, and they have let its first seconds pass without an answer. */
  isIgnored(now: Millis): boolean {
    return (
      now >= this.deadlines.trial &&
      this.#handovers.every(({ link, state }) => link.codec !== null && state === "read")
    );
  }

  /** Keeps these links from being closed as stale until the attempt ends. */
  hold(links: readonly Link[]): void {
    this.#held = links;
    for (const { deadlines } of links) deadlines.heldRequests++;
  }

  /** Why it has the outcome `ended` or `unread`. */
  get cause(): string {
    const [handover] = this.#handovers;
    if (handover === undefined) return "no subscriber took it";
    if (!isOpen(handover.link)) return "its handler's connection closed";
    return handover.state === "failed" ? "its handler threw an error" : "its handler unsubscribed";
  }

  end(): void {
    for (const { deadlines } of this.#held) deadlines.heldRequests--;
    this.#held = [];
    for (const handover of this.#handovers) handover.end();
  }

  get #isCareful(): boolean {
    if (this.command.request === null) return this.number > USUAL_ATTEMPTS || this.#isLastInProcess;
    return this.number > 1 || this.#isLast;
  }

  get #isLast(): boolean {
    return this.number === this.command.request?.attempts;
  }

  #checkCommand(): Outcome | null {
    const has = (...states: HandoverState[]): boolean =>
      this.#handovers.some(({ state }) => states.includes(state));
    if (has("read")) return "confirmed";
    if (has("sent", "running", "draining")) return null;
    // A request that may have been read has used its attempt.
    return has("failed") || (this.command.request !== null && has("unknown")) ? "ended" : "unread";
  }

  #checkRequest(now: Millis, hasHandler: () => boolean): Outcome | null {
    const { deadlines } = this;
    const reached = this.#handovers.filter(({ state }) => state !== "unread");
    if (reached.length === 0) return "unread";
    // The acknowledgement of an MQTT logger must not take the place of a program's answer.
    if (reached.every(answersByAck) && reached.some(({ state }) => state === "read"))
      return "confirmed";
    const alive = reached.filter(
      ({ state, link }) => link.kind.isServer || (state !== "failed" && isOpen(link)),
    );
    if (alive.length === 0) return "ended";
    if (!alive.every(isWithdrawn)) return now < deadlines.answer ? null : "timeout";
    // The program may have unsubscribed and still be working, so only a successor ends the wait early.
    deadlines.withdrawal = Math.min(deadlines.withdrawal, now + WITHDRAWAL_TIME);
    return now >= deadlines.answer || (now >= deadlines.withdrawal && hasHandler())
      ? "ended"
      : null;
  }
}

const answersByAck = ({ link, subs }: Handover): boolean =>
  subs.some((sub) => (link.codec?.answersBy?.(sub) ?? "reply") !== "reply");

/** Another server shows the end of its client only by withdrawing the subscription. */
const isWithdrawn = ({ link, subs }: Handover): boolean =>
  link.kind.isServer && (!isOpen(link) || subs.every(({ closed }) => closed));
