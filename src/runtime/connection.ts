/**
 * Connects each transport (`Wire`) to its link in the engine, and carries the engine's output to
 * the transports. HOT PATH: `data` and `write` run once per chunk.
 */
import {
  IdMap,
  roomFor,
  type ClosedState,
  type CompressionMode,
  type BaseEngine,
  type Link,
  type LinkId,
  type Outlet,
  type SendQueueReport,
  type WireMeter,
  type WireTraffic,
} from "../core/index.ts";
import { tlsAlert } from "../transports/tls-alert.ts";
import {
  isTlsRecordsError,
  type LastInput,
  type Party,
  type Wire,
  type WireHandler,
} from "../transports/wire.ts";
import { now } from "./clock.ts";

/** How long a closing connection may take to send what is queued. */
const FLUSH_MS = 2000;
/** A shaped link is probably slow, and hands over its last batch as it closes. */
const SLOW_FLUSH_MS = 5000;
/**
 * The fraction of `max_closing_pending` that may be read at once from sockets closed by the peer.
 */
const LAST_INPUT_FRACTION = 1 / 8;

export class Connection implements WireHandler, WireMeter {
  /** Replaced by the WebSocket wire after an upgrade. */
  wire: Wire;
  link: Link | null = null;
  /** The sequence number among accepted connections. */
  arrival = 0;
  /** Starts the TLS handshake of an outgoing connection when the engine asks for it. */
  startTls: (() => void) | null = null;
  onGone: ((error: Error | null) => void) | null = null;
  /** Set if the connection ended while its link was open, with the error if there was one. */
  loss: { readonly error: Error | null } | null = null;
  readonly #hub: ConnectionHub;
  #plainIn = 0;
  #plainOut = 0;

  constructor(wire: Wire, hub: ConnectionHub) {
    this.wire = wire;
    this.#hub = hub;
  }

  get written(): number {
    return this.wire.meter?.written ?? this.#plainOut;
  }

  compressedSize(frames: readonly Uint8Array[]): number {
    return this.wire.meter?.compressedSize(frames) ?? lengthOf(frames);
  }

  sendQueue(): SendQueueReport | null {
    return this.wire.meter?.sendQueue?.() ?? null;
  }

  traffic(): WireTraffic {
    const { meter } = this.wire;
    return {
      in: { plain: this.#plainIn, wire: meter?.tcpBytes("in") ?? this.#plainIn },
      out: { plain: this.#plainOut, wire: meter?.tcpBytes("out") ?? this.#plainOut },
    };
  }

  write(frame: Uint8Array): number {
    this.#plainOut += frame.length;
    return this.wire.write(frame);
  }

  writev(frames: readonly Uint8Array[]): number {
    this.#plainOut += lengthOf(frames);
    return this.wire.writev(frames);
  }

  data(chunk: Uint8Array): void {
    this.#plainIn += chunk.length;
    const link = this.link;
    if (link !== null) this.#hub.received(link.id, chunk);
  }

  room(decompressed: number): number {
    return this.link === null ? 0 : roomFor(this.#hub.engine, this.link, decompressed);
  }

  /**
   * The account and user for fair queueing. All unauthenticated connections count as one account,
   * with their addresses as its users.
   */
  party(): Party {
    const { link } = this;
    return link?.state === "active"
      ? [link.account, link.user?.identity ?? ""]
      : [this.#hub, this.wire.remoteHost];
  }

  lastInput(): LastInput {
    const { options, limits } = this.#hub.engine;
    return {
      maxBytes: options.maxClosingPending * LAST_INPUT_FRACTION,
      reached: () => limits.report("max_closing_pending", this.link?.account.name ?? "$G"),
    };
  }

  mayKeep(bytes: number, error: Error | null): boolean {
    this.#lost(error);
    return this.link !== null && this.#hub.going(this.link.id, error, bytes);
  }

  tooLarge(): void {
    const { link } = this;
    if (link === null) return;
    const limit = link.state === "awaitingConnect" ? "max_control_line" : "max_payload";
    this.#hub.engine.limits.report(limit, link.account.name);
  }

  drained(queued: number): void {
    const link = this.link;
    if (link !== null) this.#hub.drained(link.id, queued);
  }

  ended(): void {
    const link = this.link;
    this.#lost(null);
    if (link === null) this.wire.destroy();
    else this.#hub.ended(link.id);
  }

  closed(error: Error | null): void {
    const link = this.link;
    this.#lost(error);
    if (link !== null) this.#hub.gone(link.id, error);
    this.onGone?.(error);
  }

  #lost(error: Error | null): void {
    const { link } = this;
    if (link === null || this.loss !== null) return;
    this.loss = { error };
    // The attempt of a leaf remote reports its own alert.
    const alert = link.kind.carriesManyAccounts ? tlsAlert(error) : null;
    if (alert !== null)
      this.#hub.engine.world.log("error", link.label, `TLS error: ${alert.error}`);
  }
}

function lengthOf(frames: readonly Uint8Array[]): number {
  let length = 0;
  for (const frame of frames) length += frame.length;
  return length;
}

function reasonOf(error: Error | null): ClosedState {
  return error === null ? "Client Closed" : "Read Error";
}

/** All connections of a server, by link ID. The engine writes its output through this class. */
export class ConnectionHub implements Outlet {
  engine!: BaseEngine;
  /** Called after each call into the engine, so that the server can update the engine's timer. */
  afterCall: () => void = () => {};
  readonly #connections = new IdMap<Connection>();
  /**
   * The connection whose link is being opened. The engine writes INFO before it returns the link.
   */
  #opening: Connection | null = null;
  /** The number of connections that are still closing. */
  #closingCount = 0;
  #onAllClosed: (() => void) | null = null;

  get size(): number {
    return this.#connections.size;
  }

  get(id: LinkId): Connection | undefined {
    return this.#connections.get(id);
  }

  /** Opens a link for a connection; `open` calls the engine. */
  open(connection: Connection, open: () => Link): Link {
    this.#opening = connection;
    let link: Link;
    try {
      link = open();
    } finally {
      this.#opening = null;
    }
    if (link.state !== "closed") {
      connection.link = link;
      this.#connections.set(link.id, connection);
    }
    this.afterCall();
    return link;
  }

  received(id: LinkId, chunk: Uint8Array): void {
    this.engine.receive(id, chunk, now());
    this.afterCall();
  }

  drained(id: LinkId, queued: number): void {
    this.engine.drained(id, queued, now());
    this.afterCall();
  }

  ended(id: LinkId): void {
    this.engine.ended(id, now());
    this.afterCall();
  }

  going(id: LinkId, error: Error | null, compressed: number): boolean {
    const isKept = this.engine.closing(id, reasonOf(error), compressed, now());
    this.afterCall();
    return isKept;
  }

  gone(id: LinkId, error: Error | null): void {
    this.#connections.delete(id);
    const link = isTlsRecordsError(error) ? this.engine.links.get(id) : undefined;
    if (link !== undefined) this.engine.limits.report("tls_records", link.account.name);
    this.engine.closed(id, reasonOf(error), now());
    this.afterCall();
  }

  write(id: LinkId, frame: Uint8Array): number {
    return this.#find(id)?.write(frame) ?? 0;
  }

  writev(id: LinkId, frames: readonly Uint8Array[]): number {
    return this.#find(id)?.writev(frames) ?? 0;
  }

  meter(id: LinkId): WireMeter | null {
    return this.#find(id);
  }

  progress(id: LinkId): number {
    return this.#find(id)?.wire.progress ?? 0;
  }

  close(id: LinkId, flush: boolean, reason: ClosedState): void {
    const connection = this.#find(id);
    this.#connections.delete(id);
    if (connection === null) return;
    const isShaped = (connection.link?.paced?.shaper ?? null) !== null;
    connection.link = null;
    this.#closingCount++;
    if (flush) connection.wire.end(isShaped ? SLOW_FLUSH_MS : FLUSH_MS, reason, isShaped);
    else connection.wire.destroy();
    connection.wire.whenClosed(() => {
      if (--this.#closingCount === 0) this.#onAllClosed?.();
    });
  }

  /** Resolves when all closing connections have closed. */
  async allClosed(): Promise<void> {
    if (this.#closingCount === 0) return;
    await new Promise<void>((resolve) => (this.#onAllClosed = resolve));
  }

  pause(id: LinkId): void {
    this.#find(id)?.wire.pause();
  }

  resume(id: LinkId): void {
    this.#find(id)?.wire.resume();
  }

  startTls(id: LinkId): void {
    this.#find(id)?.startTls?.();
  }

  compress(id: LinkId, direction: "write" | "read", mode: CompressionMode): void {
    this.#find(id)?.wire.compress(direction, mode);
  }

  #find(id: LinkId): Connection | null {
    return this.#connections.get(id) ?? (this.engine.opening?.id === id ? this.#opening : null);
  }
}
