/**
 * Accounts for the output of a solicited leaf link that ends. Unsent messages pass to the link that
 * replaces it, or count as dropped. Sent ones that no PONG has confirmed are counted and never sent
 * again, because they may have arrived. The relay and the intake repeat theirs, so those are left out.
 * Expendable messages are not counted either.
 */
import { quoteText } from "../../bytes/ascii.ts";
import { FrameWalk } from "../../model/flow/frame-walk.ts";
import type { Outbox } from "../../model/flow/outbox.ts";
import type { PacedOutput } from "../../model/flow/paced-output.ts";
import { receivesLiveMessages } from "../../model/interest/live-interest.ts";
import type { Inheritance, LeafState, UnsentFrame } from "../../model/link/leaf-state.ts";
import { isOpen, type Link } from "../../model/link/link.ts";
import type { OutputHost } from "../host.ts";

/** Passes the unsent messages and the hub's interest to the link's successor, if it has one. */
export function passToSuccessor(link: Link): void {
  const successor = link.leaf?.successor;
  if (!successor?.leaf || !isOpen(successor) || successor.leaf.inheritance !== null) return;
  const interest: Inheritance["interest"] = new Map();
  for (const { subject, queue, sid } of link.subs?.values() ?? [])
    interest.set(sid, { subject, queue, sid });
  successor.leaf.inheritance = { frames: takeUnsent(link), interest };
}

/** Counts the messages that the hub will not get, or may not have got. */
export function countUndelivered(engine: OutputHost, link: Link): void {
  const output = link.paced;
  if (output === null || link.leaf?.solicited !== true) return;
  const unsent = [...takeUnsent(link, true), ...(link.leaf.inheritance?.frames.splice(0) ?? [])];
  for (const frame of unsent) dropFrame(engine, output, frame);
  const unconfirmed = (output.unconfirmedMsgs = output.possibleLosses);
  if (unsent.length > 0)
    engine.log(
      "warn",
      link,
      `Leafnode link ends with ${unsent.length} unsent messages, which are dropped`,
    );
  if (unconfirmed > 0 && output.suspectAt > 0)
    engine.log(
      "warn",
      link,
      `Leafnode link ends before the hub has confirmed ${unconfirmed} messages, which may be lost`,
    );
  // A link that is cut off comes here again when it closes.
  if (output.suspectAt > 0 && !isOpen(link)) warnOfHubLosses(engine, link, link.leaf);
}

/** Only the hub knows what it has sent to a silent link, so those messages cannot be counted here. */
function warnOfHubLosses(engine: OutputHost, link: Link, leaf: LeafState): void {
  const silence = Math.round((engine.now - (link.paced as PacedOutput).progressAt) / 1000);
  const end = leaf.successor === null ? "ends" : "is replaced";
  const text = `Leafnode link ${end} after ${silence}s without an answer`;
  if (!receivesLiveMessages(link)) return engine.log("warn", link, text);
  engine.log(
    "warn",
    link,
    `${text}. Any messages that the hub has sent on it since it fell silent are lost`,
  );
  const next = leaf.successor?.leaf;
  if (!next || next.remoteName === leaf.remoteName || leaf.remoteCluster === "") return;
  engine.log(
    "warn",
    link,
    `The new link leads to ${quoteText(next.remoteName)}. Until ${quoteText(leaf.remoteName)} closes the old one, a share of the messages for this server's queue groups may be lost`,
  );
}

export function dropFrame(engine: OutputHost, output: PacedOutput, frame: UnsentFrame): void {
  output.droppedMsgs++;
  output.droppedBytes += frame.payloadSize;
  engine.output.counters.dropped.msgs++;
  engine.output.counters.dropped.bytes += frame.payloadSize;
}

/** Empties the link's queues, and returns their live messages. Each subject keeps its order. */
function takeUnsent(link: Link, skipsExpendable = false): UnsentFrame[] {
  const output = link.paced as PacedOutput;
  const ofQueue = (queue: Outbox | undefined, position: number, index: 0 | 1): UnsentFrame[] => {
    const expendable = skipsExpendable ? output.expendable?.[index] : undefined;
    const overflow = output.overflows?.[index];
    return [
      ...take(queue, position, [...(output.relayed?.[index] ?? []), ...(expendable ?? [])]),
      ...take(overflow?.frames, overflow?.admittedBytes, expendable && overflow?.expendable),
    ];
  };
  const frames = [
    ...ofQueue(output.shaper?.urgentQueue, output.urgentHandedOver, 1),
    ...ofQueue(link.out, output.handedOver, 0),
  ];
  link.outMsgs -= frames.length;
  for (const { payloadSize } of frames) link.outBytes -= payloadSize;
  return frames;
}

/** The queue starts at `position`. `left` has the positions of the frames to leave out. */
function take(queue: Outbox | undefined, position = 0, left: number[] = []): UnsentFrame[] {
  if (queue === undefined || queue.bytes === 0) return [];
  const all = new Uint8Array(queue.bytes);
  let length = 0;
  for (const piece of queue.peek(all.length)) {
    all.set(piece, length);
    length += piece.length;
  }
  queue.clear();
  const skipped = new Set(left);
  const frames: UnsentFrame[] = [];
  for (let at = 0; at < length;) {
    const walk = new FrameWalk();
    const end = walk.advance(all, at, length, 1);
    if (walk.messages > 0 && !skipped.has(position + at))
      frames.push({ bytes: all.subarray(at, end), payloadSize: walk.payloadBytes });
    at = end;
  }
  return frames;
}
