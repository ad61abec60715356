/**
 * Copies of a message that are sent when all its receivers are known: a leaf link of an account that imports the message
 * gets one copy, which names every queue group that chose a member behind it.
 */
import type { Link } from "../../model/link/link.ts";
import type { Message } from "../../model/message.ts";

export interface DeferredCopy {
  readonly m: Message;
  /** Returns how many got it that are not counted yet. */
  send(source: Link | null): number;
}

/** Sends what `m` left owing. Copies of the messages around it wait for theirs. */
export function sendOwed(owed: DeferredCopy[], source: Link | null, m: Message): number {
  const whole = m.wire ?? m;
  let sent = 0;
  for (let last = owed.at(-1); last?.m === whole; last = owed.at(-1)) {
    owed.pop();
    sent += last.send(source);
  }
  return sent;
}
