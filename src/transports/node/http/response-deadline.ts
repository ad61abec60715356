/**
 * The write deadline of an HTTP connection. Node's own timeout does not serve: it restarts whenever
 * the peer sends, and it cannot see a peer that reads slowly.
 */
import type { Socket } from "node:net";
import { setTimeout, type Timer, unref } from "../../timers.ts";
import { type SendQueue, watchSendQueue } from "../tcp/send-queues.ts";
import { kernelTook } from "../tcp/tcp-handle.ts";
import { handleOf, memberOf, tcpHandleOf } from "../handle.ts";

export class ResponseDeadline implements SendQueue {
  readonly #socket: Socket;
  readonly #within: number;
  readonly #missed: () => void;
  #timer: Timer | null = null;
  #taken = 0;

  /** `missed` is called when the peer has read nothing for `within` ms. */
  constructor(socket: Socket, within: number, missed: () => void) {
    this.#socket = socket;
    this.#within = within;
    this.#missed = missed;
    socket.once("close", () => this.#timer?.close());
  }

  get queued(): number {
    return this.#socket.writableLength;
  }

  /**
   * Read from the TCP handle (the parent under TLS), the only counter that grows during a write.
   */
  get taken(): number {
    return kernelTook(tcpHandleOf(this.#socket));
  }

  get descriptor(): number {
    return Number(this.#ofHandle("fd") ?? -1);
  }

  acknowledged(): void {
    this.#timer?.refresh();
  }

  /** Call this after each write. */
  watch(): void {
    if (this.queued === 0 || this.#socket.destroyed) return;
    watchSendQueue(this);
    if (this.#timer !== null) return;
    this.#taken = this.taken;
    const check = (): void => {
      this.#timer = null;
      if (this.queued > 0 && this.taken === this.#taken) this.#missed();
      else this.watch();
    };
    this.#timer = unref(setTimeout(check, this.#within));
  }

  #ofHandle(name: string): unknown {
    return memberOf(handleOf(this.#socket), name);
  }
}
