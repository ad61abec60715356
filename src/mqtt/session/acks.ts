/**
 * The acknowledgements that a client is owed. They are sent in the order of its packets, each when
 * the store and the spools have written the message.
 */
import type { Link } from "../../core/index.ts";
import { Fifo } from "../fifo.ts";
import type { Context } from "../host.ts";
import { sendAck } from "../packets/writer.ts";
import { type Waiter, writeError } from "../store/store.ts";

/** Reading from a client pauses while this many acknowledgements are owed. */
const MAX_OWED = 2048;

export interface AckClient {
  readonly link: Link;
  readonly isV5: boolean;
  storeFailed(error: unknown): void;
}

export class Ack implements Waiter {
  /** 0 for a retained message at QoS 0, which is stored but not acknowledged. */
  readonly type: number;
  readonly id: number;
  reason = 0;
  /** The writes that it waits for, plus 1 until `done` is called. */
  waiting = 1;
  readonly #acks: PublishAcks;

  constructor(acks: PublishAcks, type: number, id: number) {
    this.#acks = acks;
    this.type = type;
    this.id = id;
  }

  expect(): void {
    this.waiting++;
  }

  answered(error: string | null): void {
    // A retained message at QoS 0 has no acknowledgement to withhold.
    if (error === null || this.type === 0) this.done();
    else this.#acks.client.storeFailed(writeError(error));
  }

  done(): void {
    if (--this.waiting === 0) this.#acks.sendReady();
  }
}

export class PublishAcks {
  readonly client: AckClient;
  readonly #context: Context;
  readonly #owed = new Fifo<Ack>();
  /** Those that wait for a spool, which calls back in order. */
  readonly #spooled = new Fifo<Waiter>();
  readonly #committed = (isKept: boolean): void =>
    this.#spooled.shift()?.answered(isKept ? null : "a spool has lost the message", "");
  /** Set while the client is paused. */
  #resume: (() => void) | null = null;

  constructor(context: Context, client: AckClient) {
    this.#context = context;
    this.client = client;
  }

  add(type: number, id: number): Ack {
    const ack = new Ack(this, type, id);
    this.#owed.push(ack);
    if (this.#owed.size >= MAX_OWED) this.#resume ??= this.#context.port.pause(this.client.link);
    return ack;
  }

  /** Adds a wait for what the client's messages have written to spools. */
  awaitSpools(waiter: Waiter, outlastsLink = false): void {
    if (!this.#context.host.whenSpooled(this.client.link, this.#committed, outlastsLink)) return;
    waiter.expect();
    this.#spooled.push(waiter);
  }

  sendReady(): void {
    const { engine } = this.#context;
    const { link, isV5 } = this.client;
    const owed = this.#owed;
    while (owed.first?.waiting === 0) {
      const { type, id, reason } = owed.shift() as Ack;
      if (type !== 0 && link.state === "active") sendAck(engine, link, type, id, isV5 ? reason : 0);
    }
    if (this.#resume === null || owed.size > MAX_OWED / 2) return;
    this.#resume();
    this.#resume = null;
  }
}
