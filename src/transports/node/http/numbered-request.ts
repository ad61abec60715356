/** In a file of its own: whoever imports it loads Node's HTTP, which a plain start does without. */
import { IncomingMessage } from "node:http";
import type { Socket } from "node:net";

const headsOf = new WeakMap<Socket, number>();

/** The parser makes one of each head, also of those that Node answers by itself and tells nobody of. */
export class NumberedRequest extends IncomingMessage {
  readonly #number: number;

  /** Bun passes more than a socket, and has a parser of its own. */
  constructor(...given: [socket: Socket]) {
    super(...given);
    const { socket } = this;
    headsOf.set(socket, (this.#number = (headsOf.get(socket) ?? 0) + 1));
  }

  /** The parser keeps the last request of a connection until its body has ended. */
  get isLastAndComplete(): boolean {
    return this.complete && this.#number === headsOf.get(this.socket);
  }
}
