/** HOT PATH. The result of `Hub.judge`. A link has one, so it is valid until the next message is judged. */
import type { Verdict } from "../peer.ts";
import { SpoolRecord } from "../record.ts";

/** How a message is confirmed. `bypass` is a PONG, with a reply subject. */
export type Method = "ack" | "undecided" | "bypass" | "pong";

export class Decision {
  verdict: Verdict = "wait";
  /** For `wanted`: the message in the form in which it is sent, and what confirms it. */
  record = new SpoolRecord();
  method: Method = "pong";
  /** For `blocked`: the cause, or "" if it is not worth reporting. */
  obstacle = "";
  /** For `blocked`: the verdict may change at the next `review`. */
  mayReconsider = false;

  /** Whether the message is sent with the ID that it was stored with, so that a stream recognises a repeat. */
  keepsId(stored: SpoolRecord): boolean {
    return this.record.headerLength >= stored.headerLength;
  }
}
