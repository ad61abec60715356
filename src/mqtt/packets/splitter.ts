/**
 * HOT PATH (MQTT benchmarks). Splits a link's input into packets. Packets are read in place; only
 * one that spans chunks is copied, to `link.parse.carry`.
 */
import { effort, type Engine, type Link, MUCH_EFFORT } from "../../core/index.ts";
import { malformed } from "./codes.ts";
import { PacketReader } from "./reader.ts";

/** Packets between two checks of the time slice. */
const CHECK_INTERVAL = 64;
const MAX_FIXED_HEADER = 5;

export interface PacketHandler {
  readonly link: Link;
  /**
   * Checks a fixed header before the body is buffered. Throws a `PacketError` to refuse it. If it
   * sets `isDiscarding` instead, the splitter stops at the start of the body.
   */
  checkHeader(first: number, length: number): void;
  readonly isDiscarding: boolean;
  /** With `isRepeated`, the input continues with another packet of this type and flags. */
  packet(first: number, reader: PacketReader, isRepeated: boolean): void;
}

export class Splitter {
  readonly #engine: Engine;
  readonly #reader = new PacketReader();

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  /** Returns the bytes consumed. Some remain if the link has closed, waits or is discarding. */
  split(handler: PacketHandler, chunk: Uint8Array): number {
    const { link } = handler;
    const { parse } = link;
    parse.isDeferred = false;
    let at = 0;
    while (parse.carry !== null && at < chunk.length) {
      // While the fixed header is incomplete, the length of the packet is unknown.
      const end = Math.min(chunk.length, at + (parse.need === 0 ? 1 : parse.need - parse.length));
      const carry = this.#keep(link, chunk, at, end);
      at = end;
      if (parse.length < parse.need) continue;
      if (this.#packets(handler, carry, 0, parse.length) === 0) continue;
      parse.carry?.drop();
      parse.carry = null;
      parse.length = parse.need = 0;
    }
    if (at === chunk.length || isStopped(link) || handler.isDiscarding) return at;
    at = this.#packets(handler, chunk, at, chunk.length);
    if (at === chunk.length || isStopped(link) || handler.isDiscarding) return at;
    this.#keep(link, chunk, at, chunk.length);
    return chunk.length;
  }

  /** Handles whole packets. Returns the start of the first one that was not handled. */
  #packets(handler: PacketHandler, bytes: Uint8Array, at: number, end: number): number {
    const { link } = handler;
    const reader = this.#reader;
    reader.use(bytes);
    for (let left = CHECK_INTERVAL; at < end;) {
      let body = at + 1;
      let length = 0;
      for (let shift = 0, byte = 128; byte > 127; shift += 7) {
        if (body - at === MAX_FIXED_HEADER) throw malformed("malformed variable int");
        if (body === end) return at;
        byte = bytes[body++] as number;
        length |= (byte & 127) << shift;
      }
      const first = bytes[at] as number;
      handler.checkHeader(first, length);
      if (handler.isDiscarding) return body;
      if (body + length > end) {
        link.parse.need = body + length - at;
        return at;
      }
      reader.isPadded = body - at > 2 && bytes[body - 1] === 0;
      reader.at = body;
      reader.end = at = body + length;
      handler.packet(first, reader, at < end && bytes[at] === first);
      if (--left === 0 || effort.steps > MUCH_EFFORT) {
        effort.steps = 0;
        left = CHECK_INTERVAL;
        if (this.#engine.world.isTurnOver?.(this.#engine.now) === true)
          link.parse.isDeferred = true;
      }
      if (isStopped(link)) break;
    }
    return at;
  }

  /** Appends to the carry, which grows with the bytes received and not with the length announced. */
  #keep({ parse }: Link, chunk: Uint8Array, start: number, end: number): Uint8Array {
    const length = parse.length + end - start;
    let { carry } = parse;
    if (carry === null || carry.bytes.length < length) {
      const room = Math.max(length, MAX_FIXED_HEADER, Math.min(parse.need, 4 * length));
      const bigger = this.#engine.output.pool.fit(room);
      if (carry !== null) bigger.bytes.set(carry.bytes.subarray(0, parse.length));
      carry?.drop();
      carry = parse.carry = bigger;
    }
    carry.bytes.set(chunk.subarray(start, end), parse.length);
    parse.length = length;
    return carry.bytes;
  }
}

function isStopped({ state, parse }: Link): boolean {
  return parse.isDeferred || (state !== "active" && state !== "awaitingConnect");
}
