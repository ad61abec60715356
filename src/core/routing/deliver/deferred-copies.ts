/**
 * Copies of a message that are sent once all its receivers are known. A leaf link of an importing
 * account gets one copy, which names every queue group that chose a member behind that link.
 */
import type { Link } from "../../model/link/link.ts";
import type { Message } from "../../model/message.ts";

export interface DeferredCopy {
  readonly m: Message;
  /** Sends the copy. Returns the number of receivers that were not counted before. */
  send(source: Link | null): number;
}

/** Sends the deferred copies of `m`. Those of enclosing messages stay on the stack. */
export function sendDeferredCopies(
  copies: DeferredCopy[],
  source: Link | null,
  m: Message,
): number {
  const whole = m.wire ?? m;
  let sent = 0;
  for (let last = copies.at(-1); last?.m === whole; last = copies.at(-1)) {
    copies.pop();
    sent += last.send(source);
  }
  return sent;
}
