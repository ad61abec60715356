/**
 * Long work in short turns: what grows with the number of subscriptions or connections lets others have their messages in
 * between. A server has one of these, so there is one budget for all such work; who asks for it (an account, the
 * monitoring port, the server itself) has a queue, and the queues take turns.
 */
import { atOnce, each, type Task } from "../core/index.ts";
import { performanceNow, setImmediate } from "../transports/timers.ts";

const ENCODER = new TextEncoder();

/** Text that is made piece by piece, as bytes; none if there would be more than `most`. */
export function* encoded(pieces: Iterable<string>, most = Infinity): Task<Uint8Array> {
  const parts: Uint8Array[] = [];
  let length = 0;
  for (const piece of pieces) {
    const part = ENCODER.encode(piece);
    parts.push(part);
    length += part.length;
    if (length > most) return new Uint8Array(0);
    yield;
  }
  if (parts.length === 1) return parts[0] as Uint8Array;
  const bytes = new Uint8Array(length);
  let at = 0;
  yield* each(parts, (part) => {
    bytes.set(part, at);
    at += part.length;
  });
  return bytes;
}

/** The most that one turn may take. */
const TURN_MS = 1;
/** Steps between two turns that need not wait for one: most answers are short. */
const AT_ONCE = 32;

export interface Question<A> {
  /** Whose budget it is on. */
  readonly who: object;
  /** Equal texts have equal answers; null: nobody else has the same question. */
  readonly text: string | null;
  /** What it holds while it waits; 0: it may always wait. */
  readonly bytes: number;
  work(): Task<A>;
  answer(answer: A): void;
}

interface Job {
  readonly work: Task;
  readonly bytes: number;
}

class Queue {
  readonly jobs: Job[] = [];
  readonly latest = new Latest();
  bytes = 0;
}

/** The last answer. Who asked for the same before it was begun gets it too: it is no older than what was asked for. */
export class Latest {
  #text: string | null = null;
  #begun = 0;
  #answer: unknown;

  keep(text: string, begun: number, answer: unknown): void {
    this.#text = text;
    this.#begun = begun;
    this.#answer = answer;
  }

  /** `came`: when it was asked for, by `performanceNow`. */
  has(text: string | null, came: number): boolean {
    return text !== null && text === this.#text && came <= this.#begun;
  }

  get answer(): unknown {
    return this.#answer;
  }
}

export class Slices {
  /** Bytes that questions of one asker may hold while they wait. */
  readonly waitingMost: () => number;
  /** Whose turn is next comes first. */
  readonly #queues = new Map<object, Queue>();
  readonly #failed: (error: unknown) => void;
  readonly #within: (turn: () => void) => void;
  readonly #awaited: (() => void)[] = [];
  #atOnce = AT_ONCE;
  #isWaiting = false;
  #stopped = false;

  /** Each turn runs inside of `within`; work that throws is dropped, and what waits behind it goes on. */
  constructor(
    waitingMost: () => number,
    failed: (error: unknown) => void,
    within: (turn: () => void) => void = (turn) => turn(),
  ) {
    this.waitingMost = waitingMost;
    this.#failed = failed;
    this.#within = within;
  }

  /** Work of the server's own. */
  add(work: Task): void {
    this.#add(this, { work, bytes: 0 });
  }

  /**
   * Answers at once where that takes few steps and nothing of the same asker waits, else in turns. False: too much of the
   * asker's waits already, and there will be no answer.
   */
  ask<A>(question: Question<A>): boolean {
    const { who, bytes } = question;
    const queue = this.#queues.get(who);
    if (queue !== undefined && bytes > 0 && queue.bytes + bytes > this.waitingMost()) return false;
    const work = this.#answer(question, performanceNow());
    if (queue !== undefined || !this.#doAtOnce(work)) this.#add(who, { work, bytes });
    return true;
  }

  /** Resolves when the server's own work that waits now is done, or never will be. */
  caughtUp(): Promise<void> {
    if (this.#stopped || !this.#queues.has(this)) return Promise.resolve();
    return new Promise((resolve) => {
      this.#awaited.push(resolve);
      this.add(atOnce(() => this.#awaited.shift()?.()));
    });
  }

  stop(): void {
    this.#stopped = true;
    for (const resolve of this.#awaited.splice(0)) resolve();
    this.#queues.clear();
  }

  *#answer<A>(question: Question<A>, came: number): Task {
    const { who, text } = question;
    const latest = this.#queues.get(who)?.latest;
    if (latest?.has(text, came) === true) {
      question.answer(latest.answer as A);
      return;
    }
    const begun = performanceNow();
    const made = yield* question.work();
    if (text !== null) this.#queues.get(who)?.latest.keep(text, begun, made);
    question.answer(made);
  }

  #doAtOnce(work: Task): boolean {
    this.#wait();
    while (this.#atOnce > 0) {
      this.#atOnce--;
      if (this.#isDone(work)) return true;
    }
    return false;
  }

  #add(who: object, job: Job): void {
    if (this.#stopped) return;
    let queue = this.#queues.get(who);
    if (queue === undefined) this.#queues.set(who, (queue = new Queue()));
    queue.jobs.push(job);
    queue.bytes += job.bytes;
    this.#wait();
  }

  #wait(): void {
    if (this.#isWaiting || this.#stopped) return;
    this.#isWaiting = true;
    setImmediate(() => this.#turn());
  }

  #turn(): void {
    this.#isWaiting = false;
    this.#atOnce = AT_ONCE;
    if (this.#queues.size === 0) return;
    this.#within(() => this.#work());
    if (this.#queues.size > 0) this.#wait();
  }

  #work(): void {
    const until = performanceNow() + TURN_MS;
    for (const [who, queue] of this.#queues) {
      const isInTime = this.#goOn(queue, until);
      // Behind the others, unless it is done.
      this.#queues.delete(who);
      if (queue.jobs.length > 0) this.#queues.set(who, queue);
      if (!isInTime) return;
    }
  }

  /** Goes on with one job of a queue; false: the turn is over. */
  #goOn(queue: Queue, until: number): boolean {
    const [job] = queue.jobs;
    if (job === undefined) return true;
    while (!this.#isDone(job.work)) if (performanceNow() >= until) return false;
    queue.jobs.shift();
    queue.bytes -= job.bytes;
    return performanceNow() < until;
  }

  #isDone(work: Task): boolean {
    try {
      return work.next().done === true;
    } catch (error) {
      this.#failed(error);
      return true;
    }
  }
}
