/**
 * Numbers the requests of each HTTP connection. It is a separate file because it loads `node:http`,
 * which a server without HTTP ports avoids.
 */
import { IncomingMessage } from "node:http";
import type { Socket } from "node:net";

const headsOf = new WeakMap<Socket, number>();

/** The parser creates one for every request, including those that Node answers without an event. */
export class NumberedRequest extends IncomingMessage {
  readonly #number: number;

  /** Forwards all arguments, because Bun's parser passes more than the socket. */
  constructor(...given: [socket: Socket]) {
    super(...given);
    const { socket } = this;
    headsOf.set(socket, (this.#number = (headsOf.get(socket) ?? 0) + 1));
  }

  /**
   * Whether this is the connection's latest request and its body has ended, so the parser holds
   * none.
   */
  get isLastAndComplete(): boolean {
    return this.complete && this.#number === headsOf.get(this.socket);
  }
}
