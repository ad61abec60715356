/**
 * A line on virtual time, and TCP connections over it. A connection delivers in order, resends what
 * the line loses, and reports its send queue as Linux does. S2 is the real codec. TLS is only its
 * bytes: a handshake, and a header on each write.
 */
import {
  type CompressionMode,
  type SendQueueReport,
  type TlsState,
  withCause,
} from "../../../src/core/index.ts";
import { S2Reader, S2Writer, sizeOnWire } from "../../../src/transports/node/s2-stream.ts";
import type { Random } from "../../../src/testing/simulator/random.ts";
import { NO_HANDLER, type Wire, type WireHandler } from "../../../src/transports/wire.ts";
import { clock } from "./virtual-time.ts";

const HEADER_BYTES = 52;
const SEGMENT_BYTES = 1448;
const TLS_RECORD_BYTES = 22;
const [CLIENT_HELLO_BYTES, SERVER_HELLO_BYTES] = [1500, 3000];
const MAX_RETRY_DELAY = 120_000;
const TLS: TlsState = { version: "1.3", cipher: "TLS_AES_128_GCM_SHA256", peerCertificates: [] };

export interface LineOptions {
  /** In kbit/s. `down` is the same as `up` by default. */
  readonly up: number;
  readonly down?: number;
  readonly roundTrip: number;
  /** The bytes that a socket accepts before it reports them as queued. */
  readonly buffer?: number;
  /** The share of packets that are lost. */
  readonly loss?: number;
  /** False for a platform that cannot see a socket's send queue. */
  readonly showsSendQueue?: boolean;
  /** Each socket leads to a proxy on its machine, which acknowledges all output at once. */
  readonly hasProxy?: boolean;
  /** The same with a relay on another machine, such as a gateway or a satellite modem. */
  readonly hasRelay?: boolean;
}

/** One direction of a line. */
class Way {
  /** Bytes per millisecond. */
  rate: number;
  /** The IP bytes, as a carrier bills them. */
  bytes = 0;
  packets = 0;
  #freeAt = 0;

  constructor(kbits: number) {
    this.rate = kbits / 8;
  }

  /** Carries nothing more for this time. */
  stall(time: number): void {
    this.#freeAt = Math.max(this.#freeAt, clock.now) + time;
  }

  /** Returns when a packet with this payload has left. */
  carry(payload: number): number {
    const size = payload + HEADER_BYTES * Math.max(1, Math.ceil(payload / SEGMENT_BYTES));
    this.bytes += size;
    this.packets++;
    return (this.#freeAt = Math.max(this.#freeAt, clock.now) + size / this.rate);
  }
}

export class Line {
  readonly options: LineOptions;
  readonly up: Way;
  readonly down: Way;
  roundTrip: number;
  /** While it is false, the line drops every packet. */
  isOn = true;
  /** While it is true, a load balancer accepts each connection and closes it. */
  isHubDown = false;
  /** While it is true, a load balancer accepts each connection and never answers it. */
  isHubStuck = false;
  /** A balancer leads this many connections to members that never answer, and then one to the hub. */
  stuckMembers = 0;
  /** While it is true, the hub's host name does not resolve. */
  isNameUnknown = false;
  /** While it is true, a web proxy answers each attempt with an HTTP error. */
  isBadGateway = false;
  /** How often a socket's send queue was read. */
  reports = 0;
  /** The times at which the leaf dialled. */
  readonly dials: number[] = [];
  readonly random: Random;
  #sockets: LineSocket[] = [];
  /** The NAT answers a packet of a forgotten connection with a reset, instead of dropping it. */
  resetsForgotten = false;
  /** What waits for a hub that is paused. */
  #backlog: (() => void)[] | null = null;

  constructor(options: LineOptions, random: Random) {
    this.options = options;
    this.random = random;
    this.roundTrip = options.roundTrip;
    this.up = new Way(options.up);
    this.down = new Way(options.down ?? options.up);
  }

  get bytes(): number {
    return this.up.bytes + this.down.bytes;
  }

  get isHubPaused(): boolean {
    return this.#backlog !== null;
  }

  /** The hub's process stops, while its kernel accepts connections and acknowledges input. */
  pauseHub(): void {
    this.#backlog = [];
  }

  /** The new connections are served first, which is the worst order for the old one. */
  resumeHub(): void {
    const backlog = this.#backlog ?? [];
    this.#backlog = null;
    for (const work of backlog) work();
    for (const socket of this.#sockets) clock.after(100, () => socket.flow());
  }

  #atHub(work: () => void): void {
    if (this.#backlog === null) work();
    else this.#backlog.push(work);
  }

  /** A NAT forgets the open connections, and drops their packets from now on. */
  forget(): void {
    for (const socket of this.#sockets.splice(0)) socket.isForgotten = true;
  }

  /** Resets the open connections at the leaf. With `isSeenByHub`, the hub gets a reset too. */
  reset(isSeenByHub = true): void {
    for (const socket of this.#sockets)
      if (isSeenByHub || socket.isOfLeaf) socket.close(new Error("read ECONNRESET"));
    this.forget();
  }

  /** Resolves with the leaf's socket. A lost SYN is repeated after 1, 2, 4 … seconds. */
  dial(timeout: number, accept: (socket: LineSocket) => void): Promise<LineSocket> {
    const isStuck = this.dials.push(clock.now) % (this.stuckMembers + 1) !== 0;
    if (this.isNameUnknown)
      return Promise.reject(withCause(new Error("lookup hub: EAI_AGAIN"), "lookup"));
    if (this.isBadGateway) return Promise.reject(withCause(new Error("502 Bad Gateway"), "http"));
    return new Promise((resolve, reject) => {
      let isOver = false;
      const timer = clock.after(timeout, () => {
        isOver = true;
        reject(withCause(new Error("dial tcp: i/o timeout"), "timeout"));
      });
      const connected = (): void => {
        if (isOver) return;
        clock.cancel(timer);
        const [leaf, hub] = [new LineSocket(this, true), new LineSocket(this, false)];
        [leaf.peer, hub.peer] = [hub, leaf];
        this.#sockets.push(leaf, hub);
        clock.at(this.up.carry(0) + this.roundTrip / 2, () => {
          if (this.isHubDown) leaf.close(null);
          else if (!this.isHubStuck && !isStuck) this.#atHub(() => accept(hub));
        });
        resolve(leaf);
      };
      const sendSyn = (retryDelay: number): void => {
        if (isOver) return;
        const arrival = this.up.carry(8) + this.roundTrip / 2;
        if (!this.isOn || this.loses()) clock.after(retryDelay, () => sendSyn(2 * retryDelay));
        else clock.at(arrival, () => clock.at(this.down.carry(8) + this.roundTrip / 2, connected));
      };
      sendSyn(1000);
    });
  }

  loses(): boolean {
    return this.random.chance(this.options.loss ?? 0);
  }
}

/** A write, and what happens at the peer when all of it has arrived. */
interface Write {
  /** Null for the bytes of TLS. */
  readonly data: Uint8Array | null;
  readonly length: number;
  sent: number;
  readonly arrived?: (() => void) | undefined;
}

export class LineSocket implements Wire {
  readonly remoteHost: string;
  readonly remotePort = 7422;
  readonly meter = this;
  readonly isOfLeaf: boolean;
  handler: WireHandler = NO_HANDLER;
  peer!: LineSocket;
  tls: TlsState | null = null;
  isForgotten = false;
  written = 0;
  readonly #line: Line;
  readonly #unsent: Write[] = [];
  readonly #unread: Uint8Array[] = [];
  readonly #afterClose: (() => void)[] = [];
  #state: "open" | "ending" | "closed" = "open";
  #acknowledged = 0;
  #received = 0;
  #retries = 0;
  #lastArrival = 0;
  #isSending = false;
  #isPaused = true;
  #wasQueued = false;
  #writer: S2Writer | null = null;
  #reader: S2Reader | null = null;

  constructor(line: Line, isOfLeaf: boolean) {
    this.#line = line;
    this.isOfLeaf = isOfLeaf;
    this.remoteHost = line.options.hasProxy === true ? "127.0.0.1" : "192.0.2.1";
  }

  get queued(): number {
    return Math.max(0, this.written - this.#acknowledged - (this.#line.options.buffer ?? 4 << 20));
  }

  get progress(): number {
    return this.written - this.queued;
  }

  tcpBytes(way: "in" | "out"): number {
    return way === "in" ? this.#received : this.written;
  }

  compressedSize(frames: readonly Uint8Array[]): number {
    return sizeOnWire(frames, this.#writer !== null && this.#writer.mode !== "s2_uncompressed");
  }

  sendQueue(): SendQueueReport | null {
    if (this.#line.options.showsSendQueue === false) return null;
    this.#line.reports++;
    if (this.#line.options.hasProxy === true || this.#line.options.hasRelay === true)
      return { acknowledged: this.written, isRetrying: false, isDelivered: true };
    const acknowledged = this.#acknowledged;
    return {
      acknowledged,
      isRetrying: this.#retries > 0,
      isDelivered: acknowledged === this.written,
    };
  }

  write(frame: Uint8Array): number {
    return this.writev([frame]);
  }

  writev(frames: readonly Uint8Array[]): number {
    if (this.#state !== "open") return 0;
    const data = Buffer.concat(this.#writer?.compress(frames) ?? frames);
    if (this.tls !== null) this.#queue(null, TLS_RECORD_BYTES);
    this.#queue(data, data.length);
    this.#wasQueued ||= this.queued > 0;
    return this.queued;
  }

  /** Exchanges the bytes of a TLS handshake with the hub. */
  startTls(timeout: number): Promise<TlsState> {
    return new Promise((resolve, reject) => {
      const timer = clock.after(timeout, () =>
        reject(withCause(new Error("TLS handshake timeout"), "timeout")),
      );
      this.whenClosed(() => reject(new Error("EOF")));
      const done = (): void => {
        clock.cancel(timer);
        resolve((this.tls = this.peer.tls = TLS));
      };
      this.#queue(null, CLIENT_HELLO_BYTES, () => this.peer.#queue(null, SERVER_HELLO_BYTES, done));
    });
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    clock.after(0, () => this.#read());
  }

  compress(direction: "write" | "read", mode: CompressionMode): void {
    if (direction === "read") this.#reader = new S2Reader(this);
    else if (this.#writer === null) this.#writer = new S2Writer(mode);
    else this.#writer.mode = mode;
  }

  end(timeout: number): void {
    if (this.#state !== "open") return;
    this.#state = "ending";
    this.#queue(null, 1, () => this.peer.close(null));
    clock.after(timeout, () => this.close(null));
  }

  destroy(): void {
    this.#unsent.length = 0;
    this.end(0);
  }

  whenClosed(then: () => void): void {
    if (this.#state === "closed") then();
    else this.#afterClose.push(then);
  }

  /** Closes this end. The peer learns of it only from what is still on its way. */
  close(error: Error | null): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    this.handler.closed(error);
    for (const then of this.#afterClose) then();
  }

  readerRoom(decompressed: number): number {
    const isReading = this.#state === "open" && !this.#isPaused;
    return isReading ? (this.handler.room?.(decompressed) ?? 0) : 0;
  }

  flow(): void {
    clock.after(0, () => this.#read());
  }

  /** A hub whose login times out before it has begun to compress sends a plain `-ERR`. Any other cause is a bug. */
  broken(error: string): void {
    if (this.peer.#writer !== null) throw new Error(error);
    this.close(new Error(error));
  }

  #queue(data: Uint8Array | null, length: number, arrived?: () => void): void {
    this.written += length;
    this.#unsent.push({ data, length, sent: 0, arrived });
    if (!this.#isSending) clock.after(0, () => this.#sendSegment());
    this.#isSending = true;
  }

  #sendSegment(): void {
    const line = this.#line;
    const way = this.isOfLeaf ? line.up : line.down;
    const timeout = 200 + 1.5 * line.roundTrip;
    if (!this.isOfLeaf && line.isHubPaused) return void clock.after(200, () => this.#sendSegment());
    const isDead = !line.isOn || this.isForgotten;
    this.#isSending = this.#unsent.length > 0 && !(isDead && this.#state === "closed");
    if (!this.#isSending) return;
    if (this.isForgotten && line.isOn && line.resetsForgotten)
      return void clock.after(line.roundTrip, () => this.close(new Error("ECONNRESET")));
    if (isDead) {
      const delay = Math.min(timeout * 2 ** this.#retries++, MAX_RETRY_DELAY);
      return void clock.after(delay, () => this.#sendSegment());
    }
    this.#retries = 0;
    // A fast line carries a millisecond's packets at once, which saves events.
    const parts = this.#takeSegment(Math.max(SEGMENT_BYTES, Math.ceil(way.rate)));
    const size = parts.reduce((sum, { length }) => sum + length, 0);
    let left = way.carry(size);
    let delay = line.roundTrip / 2;
    for (let wait = timeout; line.loses(); wait *= 2) {
      left = way.carry(size);
      delay += wait;
    }
    clock.at(left, () => this.#sendSegment());
    this.#lastArrival = Math.max(this.#lastArrival, left + delay);
    clock.at(this.#lastArrival, () => this.#arrived(parts, size));
  }

  #takeSegment(limit: number): Write[] {
    const parts: Write[] = [];
    for (let room = limit; room > 0 && this.#unsent.length > 0;) {
      const write = this.#unsent[0] as Write;
      const length = Math.min(room, write.length - write.sent);
      const data = write.data?.subarray(write.sent, write.sent + length) ?? null;
      write.sent += length;
      room -= length;
      const isLast = write.sent === write.length;
      parts.push({ data, length, sent: 0, arrived: isLast ? write.arrived : undefined });
      if (isLast) this.#unsent.shift();
    }
    return parts;
  }

  #arrived(parts: readonly Write[], size: number): void {
    const { peer } = this;
    const line = this.#line;
    if (this.isForgotten) return;
    if (peer.#state === "closed") {
      if (line.isOn) clock.after(line.roundTrip / 2, () => this.close(new Error("ECONNRESET")));
      return;
    }
    peer.#received += size;
    for (const { data, arrived } of parts) {
      if (data !== null) peer.#unread.push(data);
      peer.#read();
      arrived?.();
    }
    clock.after(line.roundTrip / 2, () => {
      this.#acknowledged += size;
      if (!this.#wasQueued || this.queued > 0 || this.#state !== "open") return;
      this.#wasQueued = false;
      this.handler.drained(0);
    });
  }

  #read(): void {
    if (!this.isOfLeaf && this.#line.isHubPaused) return;
    const isReading = (): boolean => this.#state === "open" && !this.#isPaused;
    if (isReading() && this.#reader?.guard.isHolding === true) this.#reader.guard.resume();
    while (isReading() && this.#reader?.guard.isHolding !== true && this.#unread.length > 0) {
      const chunk = this.#unread.shift() as Uint8Array;
      if (this.#reader === null) this.handler.data(chunk);
      else this.#reader.guard.feed(chunk);
    }
  }
}
