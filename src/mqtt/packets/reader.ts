/** Reads the fields of one packet. Every method throws a `PacketError` for malformed input. */
import { latin1, type Latin1 } from "../../core/index.ts";
import { malformed } from "./codes.ts";

export class PacketReader {
  bytes: Uint8Array = new Uint8Array(0);
  view: DataView = new DataView(this.bytes.buffer);
  at = 0;
  end = 0;
  /** Whether the packet's remaining length has more bytes than it needs, which MQTT 5 forbids. */
  isPadded = false;

  use(bytes: Uint8Array): void {
    this.bytes = bytes;
    // Sockets reuse one read buffer, so its view is created once.
    if (this.view.buffer !== bytes.buffer || this.view.byteOffset !== bytes.byteOffset)
      this.view = new DataView(bytes.buffer, bytes.byteOffset);
  }

  get hasMore(): boolean {
    return this.at < this.end;
  }

  /** Skips `length` bytes and returns where they start. */
  skip(length: number): number {
    const { at } = this;
    if (at + length > this.end) throw malformed("packet ends inside a field");
    this.at = at + length;
    return at;
  }

  byte(): number {
    return this.view.getUint8(this.skip(1));
  }

  uint16(): number {
    return this.view.getUint16(this.skip(2));
  }

  uint32(): number {
    return this.view.getUint32(this.skip(4));
  }

  varint(): number {
    let value = 0;
    for (let shift = 0; shift < 28; shift += 7) {
      const byte = this.byte();
      value |= (byte & 127) << shift;
      if (byte === 0 && shift > 0) throw malformed("padded variable int");
      if (byte < 128) return value;
    }
    throw malformed("malformed variable int");
  }

  packetId(): number {
    const id = this.uint16();
    if (id === 0) throw malformed("packet identifier cannot be 0");
    return id;
  }

  binary(): Latin1 {
    return latin1(this.bytes, this.skip(this.uint16()), this.at);
  }

  text(what: string): Latin1 {
    const start = this.skip(this.uint16());
    if (!isMqttText(this.bytes, start, this.at)) throw malformed(`invalid UTF-8 in ${what}`);
    return latin1(this.bytes, start, this.at);
  }

  expectEnd(): void {
    if (this.hasMore) throw malformed("packet is longer than its fields");
  }
}

/** Whether the bytes are well-formed UTF-8 without U+0000, as MQTT requires of a string. */
export function isMqttText(bytes: Uint8Array, start: number, end: number): boolean {
  for (let i = start; i < end;) {
    const first = bytes[i++] as number;
    if (first === 0) return false;
    if (first < 0x80) continue;
    const more = first >= 0xf0 ? 3 : first >= 0xe0 ? 2 : 1;
    if (first < 0xc2 || first > 0xf4 || i + more > end) return false;
    let code = first & (0x3f >> more);
    for (let k = 0; k < more; k++) {
      const next = bytes[i++] as number;
      if ((next & 0xc0) !== 0x80) return false;
      code = (code << 6) | (next & 0x3f);
    }
    const least = more === 3 ? 0x10000 : more === 2 ? 0x800 : 0x80;
    if (code < least || code > 0x10ffff || (code >= 0xd800 && code <= 0xdfff)) return false;
  }
  return true;
}
