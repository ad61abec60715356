/**
 * Lets a leaf link continue the suspect one that it replaces. It sends that link's unsent messages
 * first. It also borrows that link's interest until the hub has announced its own, which the first
 * PONG follows. Messages that are published during the change are thus not lost.
 */
import { latin1 } from "../../bytes/ascii.ts";
import type { PacedOutput } from "../../model/flow/paced-output.ts";
import type { LeafState, UnsentFrame } from "../../model/link/leaf-state.ts";
import type { Link, Subscription } from "../../model/link/link.ts";
import { removeSubscription } from "../../registry/subscriptions.ts";
import { sharedQueue } from "../../runtime/output/queue-share.ts";
import { dropFrame } from "../../runtime/output/undelivered.ts";
import type { LinksHost } from "../host.ts";

/** The length of `LMSG ` and `HMSG `. */
const VERB_LENGTH = 5;
const BLANK = 32;
const TAB = 9;
const UPPER_H = 72;

export function inherit(
  engine: LinksHost,
  link: Link,
  addInterest: (names: Pick<Subscription, "subject" | "queue" | "sid">) => void,
): void {
  const output = link.paced as PacedOutput;
  const { inheritance } = link.leaf as LeafState;
  if (inheritance === null) return;
  for (const names of inheritance.interest.values()) addInterest(names);
  engine.output.announcer.finish(link);
  for (const frame of inheritance.frames.splice(0)) {
    if (!append(engine, link, frame)) dropFrame(engine, output, frame);
  }
  output.pingWanted = true;
  output.shaper?.release();
  if (!link.dirty) engine.output.markDirty(link);
}

/** Removes the borrowed interest that the hub has not announced again. */
export function endInheritance(engine: LinksHost, link: Link, leaf: LeafState): void {
  for (const key of leaf.inheritance?.interest.keys() ?? []) {
    const sub = link.subs?.get(key);
    if (sub === undefined) continue;
    removeSubscription(engine, sub);
    engine.hooks.leafInterest?.(link, sub.subject);
  }
  leaf.inheritance = null;
}

/** Returns false if this hub does not accept the message. It would close the link for it. */
function append(engine: LinksHost, link: Link, { bytes, payloadSize }: UnsentFrame): boolean {
  const { sendFilter, quietSend, peerMaxPayload } = link.leaf as LeafState;
  const { shaper } = link.paced as PacedOutput;
  let end = VERB_LENGTH;
  while (end < bytes.length && bytes[end] !== BLANK && bytes[end] !== TAB) end++;
  const subject = latin1(bytes, VERB_LENGTH, end);
  if (sendFilter?.allows(subject) === false || quietSend?.allows(subject) === false) return false;
  if (payloadSize > (peerMaxPayload || Infinity)) return false;
  if (bytes[0] === UPPER_H && !link.headers) return false;
  const queue = shaper?.urgent.has(bytes, VERB_LENGTH, end) ? shaper.urgentQueue : link.out;
  const out = sharedQueue(engine, link, queue, bytes.length);
  out.reserve(bytes.length).bytes.set(bytes, out.position);
  out.advance(out.position + bytes.length);
  link.outMsgs++;
  link.outBytes += payloadSize;
  return true;
}
