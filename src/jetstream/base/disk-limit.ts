/** The server's limit on file storage: the configured one, or one that follows the free space of the disk. */
import { friendlyBytes, type Millis } from "../../core/index.ts";
import type { Host } from "./host.ts";
import type { JetStreamOptions } from "./options.ts";

/** A full server may refuse many messages, and measures the disk at most this often. */
const MEASURE_INTERVAL: Millis = 1000;

interface LimitedServer {
  readonly host: Host;
  readonly options: JetStreamOptions;
}

export class DiskLimit {
  readonly #server: LimitedServer;
  /** A derived limit only rises, because streams have reserved their sizes within it. */
  #highest = 0;
  #nextMeasurement: Millis = -Infinity;

  constructor(server: LimitedServer) {
    this.#server = server;
  }

  get isDerived(): boolean {
    return this.#server.options.deriveMaxStorage !== null;
  }

  get bytes(): number {
    return Math.max(this.#server.options.maxStorage, this.isDerived ? this.#highest : 0);
  }

  /** HOT PATH. Measures the disk again before it returns false. */
  admits(bytes: number): boolean {
    if (bytes <= this.bytes) return true;
    if (this.#server.host.now() >= this.#nextMeasurement) this.measure();
    return bytes <= this.bytes;
  }

  measure(): void {
    const { host, options } = this.#server;
    const limit = options.deriveMaxStorage?.() ?? 0;
    this.#nextMeasurement = host.now() + MEASURE_INTERVAL;
    // Smaller changes come from the streams' own files.
    if (limit <= 1.01 * this.bytes) return;
    this.#highest = limit;
    host.log("notice", `The disk has more room, so Max Storage is now ${friendlyBytes(limit)}`);
  }

  /** A start has found this many bytes. New messages may replace them as they expire, but not add to them. */
  recovered(bytes: number): void {
    this.#highest = Math.max(this.#highest, bytes - 1);
  }
}
