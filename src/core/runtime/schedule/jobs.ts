/**
 * Long work on the engine's own tables, in turns: links have their messages in between. What is short is done at once. Steps
 * are counted, not timed, so that a run repeats itself. Accounts take turns, however much work each has.
 */
import type { Millis } from "../../contract/contract.ts";
import type { Task } from "../../contract/task.ts";
import { failed } from "../failure.ts";
import type { OutputHost } from "../host.ts";
import type { Account } from "../../model/account/account.ts";
import type { Link } from "../../model/link/link.ts";

/** Steps of a turn: each looks at few things. */
const STEPS = 8;

export class Jobs {
  readonly #engine: OutputHost;
  /** Whose turn is next comes first: among accounts, and within each. */
  readonly #waiting = new Map<Account, Task[]>();
  /** Work that goes one after the other, by the one that has begun. */
  readonly #lines = new Map<Task, Task[]>();
  readonly #causes = new Map<Task, Link>();
  /** Steps that are left of this turn, which began then. */
  #left = STEPS;
  #began: Millis = 0;

  constructor(engine: OutputHost) {
    this.#engine = engine;
  }

  /** Returns whether it is done already. The first step is never put off; it is all that an account gets whose work waits. */
  add(account: Account, work: Task): boolean {
    const { now } = this.#engine;
    if (now !== this.#began) [this.#began, this.#left] = [now, STEPS];
    return this.#goOn(account, work, this.isBusy(account));
  }

  /** What a link caused: nothing more is taken from it before the work is done. */
  addFor(link: Link, work: Task): void {
    this.#causes.set(work, link);
    if (!this.add(link.account, work)) this.#hold(link, work);
  }

  /** The same, behind the other work of a `line`, which is empty at first. All of it has the turns of one. */
  lineUp(link: Link, work: Task, line: Task[]): void {
    if (line.push(work) === 1) {
      this.#lines.set(work, line);
      this.addFor(link, work);
      return;
    }
    this.#causes.set(work, link);
    this.#hold(link, work);
  }

  /** Some of its work waits. */
  isBusy(account: Account): boolean {
    return this.#waiting.has(account);
  }

  #hold(link: Link, work: Task): void {
    this.#engine.output.deferredInput.hold(link, work);
    this.#engine.outlet.pause(link.id);
  }

  /** Some of what this link caused is not done yet. */
  hasFor(link: Link): boolean {
    for (const cause of this.#causes.values()) if (cause === link) return true;
    return false;
  }

  get isEmpty(): boolean {
    return this.#waiting.size === 0;
  }

  /** Goes on with what waits. */
  turn(): void {
    [this.#began, this.#left] = [this.#engine.now, STEPS];
    for (const [account, works] of this.#waiting) {
      for (let count = works.length; count > 0 && this.#left > 0; count--)
        this.#goOn(account, works.shift() as Task, false);
      this.#waiting.delete(account);
      if (works.length > 0) this.#waiting.set(account, works);
      if (this.#left <= 0) return;
    }
  }

  #goOn(account: Account, work: Task, once: boolean): boolean {
    while (!this.#step(work)) {
      if (--this.#left > 0 && !once) continue;
      this.#putBy(account, work);
      return false;
    }
    this.#moveUp(account, work);
    return true;
  }

  #putBy(account: Account, work: Task): void {
    const works = this.#waiting.get(account);
    if (works === undefined) this.#waiting.set(account, [work]);
    else works.push(work);
  }

  #moveUp(account: Account, done: Task): void {
    const line = this.#lines.get(done);
    if (line === undefined) return;
    this.#lines.delete(done);
    line.shift();
    const [next] = line;
    if (next === undefined) return;
    this.#lines.set(next, line);
    this.#putBy(this.#causes.get(next)?.account ?? account, next);
  }

  /** Returns whether that was the last one. */
  #step(work: Task): boolean {
    try {
      if (work.next().done !== true) return false;
    } catch (error) {
      failed(this.#engine, this.#causes.get(work) ?? null, "long work", error);
    }
    const link = this.#causes.get(work) ?? null;
    this.#causes.delete(work);
    if (link !== null) this.#engine.output.deferredInput.release(link, work);
    return true;
  }
}
