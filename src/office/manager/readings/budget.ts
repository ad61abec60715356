/** Reads stored readings within a limit on calls and bytes. It creates no consumer. */
import type { JetStreamApi } from "../api.ts";
import { readDirectly, readMessage } from "../scan.ts";
import type { Stored } from "../stored.ts";

/** Any reading may be as large as `max_payload`, and all that are requested must arrive within one timeout. */
const [MAX_PARALLEL, MAX_BYTES_IN_FLIGHT] = [16, 4 * 2 ** 20];

/** A message's size is unknown until it arrives, so the calls in flight can exceed the bytes. */
export class ReadBudget {
  readonly #api: JetStreamApi;
  #calls: number;
  #bytes: number;

  constructor(api: JetStreamApi, calls: number, bytes: number) {
    this.#api = api;
    this.#calls = calls;
    this.#bytes = bytes;
  }

  /** How many calls may run at once. */
  get width(): number {
    return this.widthFor(Infinity);
  }

  /** The same, for answers that are expected to have at most this size. */
  widthFor(bytes: number): number {
    const size = Math.min(bytes, this.#api.nc.info?.max_payload ?? Infinity);
    return Math.max(1, Math.min(MAX_PARALLEL, Math.floor(MAX_BYTES_IN_FLIGHT / size)));
  }

  get isSpent(): boolean {
    return this.#calls <= 0 || this.#bytes <= 0;
  }

  /** Null if there is no such message, or if the budget is spent. */
  async one(stream: string, query: object): Promise<Stored | null> {
    if (this.isSpent) return null;
    const [direct] = await this.#direct(stream, query, 1);
    if (direct !== undefined) return direct;
    // The stream allows no direct gets, or the replica lags.
    const message = await readMessage(this.#api, stream, query);
    if (message !== null) this.#charge(message);
    return message;
  }

  /** A hub without batches returns one message or none. */
  async batch(stream: string, query: object, batch: number): Promise<Stored[]> {
    if (this.isSpent) return [];
    return this.#direct(stream, { max_bytes: this.#bytes, ...query, batch }, batch);
  }

  async #direct(stream: string, query: object, count: number): Promise<Stored[]> {
    const messages: Stored[] = [];
    this.#calls--;
    await readDirectly(this.#api, stream, query, (message) => {
      this.#charge(message);
      return messages.push(message) < count;
    });
    return messages;
  }

  #charge({ size, headers }: Stored): void {
    this.#bytes -= size + headers.text.length;
  }
}
