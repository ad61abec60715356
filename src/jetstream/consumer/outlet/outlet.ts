/** Where a consumer's messages go, and the status messages that pull and push consumers share. */
import {
  type ByteWriter,
  type Latin1,
  latin1Bytes,
  type Millis,
  VERSION_LINE,
} from "../../../core/index.ts";
import { Outbound, type Target } from "../../base/host.ts";

/** The waiting requests of a pull consumer, or the deliver subject of a push consumer. */
export interface Outlet {
  /** Whether a receiver may take a message now. */
  isReady(): boolean;
  /** `size` counts subject, reply, headers and body. Returns false if no receiver took it. */
  send(message: Outbound, size: number, now: Millis): boolean;
  /** Deliveries have stopped for now. */
  stopped(reason: StopReason): void;
  /** Whether a receiver keeps the consumer from being inactive. */
  isInUse(): boolean;
  close(isDeleted: boolean): void;
}

/** `end`: no message is available for the receivers. `acks`: `max_ack_pending` is reached. */
export type StopReason = "end" | "acks";

/** Bytes that go to a receiver between two checks for congestion. */
export const BYTES_PER_CHECK = 64 * 1024;

/** A header-only message such as `NATS/1.0 404 No Messages`. `lines` are `Name: value`. */
export function sendStatus(
  target: Target,
  status: string,
  lines: readonly string[] = [],
  reply: Latin1 = "",
): void {
  const header = [`NATS/1.0 ${status}`, ...lines, "", ""].join("\r\n");
  target.deliver(
    new Outbound()
      .setSubject(latin1Bytes(target.subject))
      .setReply(latin1Bytes(reply))
      .setHeader(latin1Bytes(header)),
  );
}

export const LAST_CONSUMER = "Nats-Last-Consumer";
export const LAST_STREAM = "Nats-Last-Stream";

/** Starts a header block in `out` with the message's headers and the name of one more. */
export function beginExtraHeader(out: ByteWriter, message: Outbound, name: string): ByteWriter {
  const { header, headerStart, headerEnd } = message;
  out.reset();
  if (headerEnd - headerStart > 2) out.put(header, headerStart, headerEnd - 2);
  else out.text(VERSION_LINE);
  return out.text(name).text(": ");
}

/** Ends the block of `beginExtraHeader` after the value, and gives it to the message. */
export function endExtraHeader(out: ByteWriter, message: Outbound): void {
  out.text("\r\n\r\n");
  message.setHeader(out.bytes, 0, out.length);
}
