/**
 * Limits the number of unauthenticated connections. Their memory is limited elsewhere: by the
 * control line, the chunk size, the HTTP head and the authentication timeout. At the limit the
 * oldest is evicted, because a new connection has had no time to authenticate.
 */
import { IdMap } from "../../core/index.ts";
import type { Connection } from "../../runtime/connection.ts";
import { Timer } from "../../runtime/timer.ts";
import { HandshakeQueue } from "./handshake-queue.ts";

const REPORT_MS = 1000;

export interface UnauthenticatedHost {
  readonly maxUnauthenticated: number;
  /** Closes a connection, whatever stage it is in. */
  evict(connection: Connection): void;
  /** Called at most once a second, with the number of evicted connections. */
  evicted(count: number): void;
}

export class Unauthenticated {
  readonly handshakes = new HandshakeQueue();
  /** Oldest first. */
  readonly #connections = new IdMap<Connection>();
  #arrivals = 0;
  readonly #host: UnauthenticatedHost;
  #evicted = 0;
  readonly #reportTimer = new Timer(() => this.#report(), { unref: true });

  constructor(host: UnauthenticatedHost) {
    this.#host = host;
  }

  get size(): number {
    return this.#connections.size;
  }

  add(connection: Connection): void {
    connection.arrival = ++this.#arrivals;
    this.#connections.set(connection.arrival, connection);
    connection.onGone = () => this.settle(connection);
    const { maxUnauthenticated } = this.#host;
    if (maxUnauthenticated > 0 && this.size > maxUnauthenticated) this.#evictOldest();
  }

  /** Counts a connection as the newest, because it has only waited for this server so far. */
  renew(connection: Connection): void {
    if (this.#connections.delete(connection.arrival)) this.add(connection);
  }

  /** Stops tracking a connection that has authenticated or closed. */
  settle(connection: Connection): void {
    this.#connections.delete(connection.arrival);
  }

  /** Closes the connections that have no link yet. The stopping server closes the others. */
  close(): void {
    for (const connection of this.#connections) {
      this.settle(connection);
      if (connection.link === null) connection.wire.destroy();
    }
    this.#reportTimer.cancel();
  }

  #evictOldest(): void {
    const oldest = this.#choose();
    if (oldest === null) return;
    this.#connections.delete(oldest.arrival);
    this.#host.evict(oldest);
    this.#evicted++;
    if (!this.#reportTimer.isSet) this.#reportTimer.after(REPORT_MS);
  }

  #report(): void {
    this.#host.evicted(this.#evicted);
    this.#evicted = 0;
  }

  /**
   * Picks the connection to evict, sparing those that only wait for the server's login decision.
   */
  #choose(): Connection | null {
    let scanned = 0;
    for (const connection of this.#connections) {
      if (connection.link?.state !== "authenticating") return connection;
      if (++scanned === MAX_EVICTION_SCAN) break;
    }
    return this.#connections.values().next().value ?? null;
  }
}

const MAX_EVICTION_SCAN = 64;
