/** The error for a packet above `max_payload`, and the search for the topic that it names. */
import { goQuote, latin1, type Latin1 } from "../../core/index.ts";
import { PacketError, PUBLISH, REASON } from "./codes.ts";
import { PACKET_NAMES } from "./requests.ts";

/** The log shows this many bytes of a topic or a client identifier. */
const MAX_SHOWN = 256;

export const quoted = (text: string): string => goQuote(text.slice(0, MAX_SHOWN) as Latin1);

/** `what` names the packet. `size` includes the headers that count against the limit. */
export function tooLarge(what: string, topic: string, size: number, limit: number): PacketError {
  const where = topic === "" ? "" : ` on topic ${quoted(topic)}`;
  const text = `${what}${where} needs ${size} bytes, but max_payload is ${limit}`;
  return new PacketError(REASON.tooLarge, `maximum payload exceeded: ${text}`);
}

/** A packet that was refused by its fixed header. Only the start of its body is kept. */
export class OversizedPacket {
  readonly #type: number;
  readonly #size: number;
  #start = "";

  constructor(type: number, size: number) {
    this.#type = type;
    this.#size = size;
  }

  /** Takes the next bytes of the body. Returns whether the topic is complete. */
  read(bytes: Uint8Array, at: number): boolean {
    this.#start += latin1(bytes, at, Math.min(bytes.length, at + 2 + MAX_SHOWN));
    return this.#type !== PUBLISH || this.#start.length >= this.#topicEnd;
  }

  error(limit: number): PacketError {
    const topic = this.#type === PUBLISH ? this.#start.slice(2, this.#topicEnd) : "";
    return tooLarge(PACKET_NAMES[this.#type] ?? "", topic, this.#size, limit);
  }

  get #topicEnd(): number {
    const length = (this.#start.charCodeAt(0) << 8) | this.#start.charCodeAt(1);
    return 2 + Math.min(length, MAX_SHOWN);
  }
}
