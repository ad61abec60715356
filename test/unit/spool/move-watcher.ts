/**
 * Checks the moves of a spool's messages against `MESSAGE_STATES`. One step of a history can move a message
 * several times, so the watcher also looks after each method that moves messages.
 */
import { ok } from "node:assert/strict";
import type { Latin1 } from "../../../src/core/index.ts";
import { Spool } from "../../../src/spool/index.ts";
import { withSubject } from "../../../src/spool/patterns.ts";
import { FlightQueue } from "../../../src/spool/sending/flights.ts";
import {
  MESSAGE_STATES,
  type MessageEvent,
  type MessageState,
} from "../../../src/spool/sending/message-states.ts";
import { SendBuffer } from "../../../src/spool/sending/send-buffer.ts";

const RELEASES: MessageEvent[] = ["release", "uncover", "rewind"];
const OUTCOMES: MessageEvent[] = ["confirm", "fail", "hold", "withdraw", ...RELEASES];
/** The spool's limits and the cursor's advance need no method of the buffer. */
const AT_ANY_TIME: MessageEvent[] = ["remove", "skip"];

/** The events that each method may cause, and for some the only message that they move. */
const METHODS: [object, string, MessageEvent[], ((argument: never) => number)?][] = [
  [FlightQueue.prototype, "add", ["send", "retry"], (seq: number) => seq],
  [FlightQueue.prototype, "confirmBatch", ["acknowledge"]],
  [SendBuffer.prototype, "visit", ["confirm"], ({ seq }: { seq: number }) => seq],
  [SendBuffer.prototype, "takeRoom", ["hold"]],
  [SendBuffer.prototype, "reconsider", ["rewind"]],
  [SendBuffer.prototype, "review", RELEASES],
  [SendBuffer.prototype, "restart", RELEASES],
  [SendBuffer.prototype, "release", RELEASES],
  [SendBuffer.prototype, "answer", ["acknowledge", ...OUTCOMES]],
  [SendBuffer.prototype, "settle", OUTCOMES],
  [SendBuffer.prototype, "withdrawBatch", ["withdraw", "fail", "rewind"]],
  [Spool.prototype, "configure", RELEASES],
  [Spool.prototype, "disconnect", OUTCOMES],
];

type Message = Parameters<Spool["stateOf"]>[0];

export class MoveWatcher {
  /** Each move that has happened, as `state event`. */
  readonly seen = new Set<string>();
  readonly #watched = new Map<number, { readonly m: Message; state: MessageState }>();
  /** Also the messages that are gone, because a crash can bring them back. */
  readonly #all = new Map<number, Message>();
  #spool: Spool | null = null;
  #depth = 0;

  /** Runs `work` with the methods wrapped. */
  during(work: () => void): void {
    const undo = METHODS.map((method) => this.#wrap(...method));
    try {
      work();
    } finally {
      for (const one of undo) one();
    }
  }

  /** Follows a new spool, or the same one after a restart. */
  open(spool: Spool, isRestart: boolean): void {
    this.#spool = spool;
    this.#depth = 0;
    this.#watched.clear();
    if (!isRestart) this.#all.clear();
    for (const m of this.#all.values()) this.#watch(m);
  }

  add(seq: number, subject: string): void {
    const m = { seq, subject: subject as Latin1, ...withSubject(subject as Latin1) };
    this.#all.set(seq, m);
    this.#watch(m);
  }

  /** Each message has stayed in its state, or has moved by one of these events. */
  check(events: readonly MessageEvent[] = [], where = "a step", only?: number): void {
    for (const seq of only === undefined ? this.#watched.keys() : [only]) {
      const watched = this.#watched.get(seq);
      if (watched === undefined) continue;
      const [from, to] = [watched.state, this.#stateOf(watched.m)];
      // A second transmission leaves the state as it is.
      if (from === to && !events.includes("send")) continue;
      const event = [...events, ...AT_ANY_TIME].find((one) => MESSAGE_STATES[from][one] === to);
      ok(event !== undefined, `${where} has moved message ${seq} from ${from} to ${to}`);
      this.seen.add(`${from} ${event}`);
      watched.state = to;
      if (to === "gone") this.#watched.delete(seq);
    }
  }

  #watch(m: Message): void {
    const state = this.#stateOf(m);
    if (state !== "gone") this.#watched.set(m.seq, { m, state });
  }

  #stateOf(m: Message): MessageState {
    const state = this.#spool?.stateOf(m) ?? null;
    if (state === null) throw new Error(`message ${m.seq} is stored, but nothing will send it`);
    return state;
  }

  #wrap(owner: object, name: string, events: MessageEvent[], seqOf?: (one: never) => number) {
    const method = Reflect.get(owner, name) as (...given: never[]) => unknown;
    const call = (self: object, given: never[]): unknown => {
      this.#depth++;
      const result = method.apply(self, given);
      if (--this.#depth === 0) this.check(events, name, seqOf?.(given[0] as never));
      return result;
    };
    Reflect.set(owner, name, function (this: object, ...given: never[]) {
      return call(this, given);
    });
    return (): boolean => Reflect.set(owner, name, method);
  }
}
