/** The headers that tell where a message is stored, for direct gets and republished messages. */
import { ByteWriter, formatSecond, utf8Bytes, VERSION_LINE } from "../../core/index.ts";
import type { Outbound } from "../base/host.ts";
import { nanosInSecond } from "../base/time.ts";
import type { MessageView } from "../store/index.ts";

const ZERO = 48;
const DOT = 46;

/** HOT PATH of a key-value get. Call `begin`, then `add` for further headers, then `finish`. */
export class OriginHeaders {
  readonly #writer = new ByteWriter();
  readonly #streamLine: Uint8Array;

  constructor(streamName: string) {
    this.#streamLine = utf8Bytes(`Nats-Stream: ${streamName}\r\nNats-Subject: `);
  }

  /** Writes the stored headers, and the stream, subject, sequence and time. */
  begin(view: MessageView): this {
    const writer = this.#writer.reset();
    if (view.headerEnd - view.headerStart <= 2) writer.text(VERSION_LINE);
    else writer.put(view.headerBytes, view.headerStart, view.headerEnd - 2);
    writer.put(this.#streamLine).put(view.subjectBytes, view.subjectStart, view.subjectEnd);
    writer.text("\r\nNats-Sequence: ").decimal(view.seq);
    writer.text("\r\nNats-Time-Stamp: ").text(formatSecond(Math.floor(view.time / 1000)));
    const nanos = nanosInSecond(view);
    if (nanos > 0) {
      writer.byte(DOT).decimal(nanos, 9);
      while (writer.bytes[writer.length - 1] === ZERO) writer.length--;
    }
    writer.text("Z\r\n");
    return this;
  }

  add(name: string, value: number): this {
    this.#writer.text(name).text(": ").decimal(value).text("\r\n");
    return this;
  }

  /** Makes the block the header of `message`, until the next `begin`. */
  finish(message: Outbound): void {
    const writer = this.#writer.text("\r\n");
    message.setHeader(writer.bytes, 0, writer.length);
  }
}
