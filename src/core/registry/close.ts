/**
 * How a link ends: steps that each run whatever became of the ones before. A link that is closed since something
 * broke meets what is broken again; what it held is given back all the same.
 */
import type { RegistryHost } from "./host.ts";
import type { ClosedState } from "../contract/closed-state.ts";
import { logFailure } from "../runtime/failure.ts";
import { KIND_CLIENT } from "../model/link/kinds.ts";
import { isOpen, type Link } from "../model/link/link.ts";
import { discardOutput, endIfSent, flushNow } from "../runtime/output/flush.ts";
import { dropSubscriptions, takenBack } from "./drop-subscriptions.ts";
import { unbind } from "./subscriptions.ts";
import { logHidden } from "../runtime/log/violations.ts";
import { releaseMemory } from "./release-memory.ts";

type Step = (engine: RegistryHost, link: Link, reason: ClosedState, flush: boolean) => void;

const STEPS: readonly Step[] = [
  (engine, link) => engine.output.stalls.forget(link),
  (engine, link) => engine.observer.closing?.(link),
  dropSubscriptions,
  (engine, link, _, flush) => {
    if (flush) flushNow(engine, link);
  },
  discardOutput,
  (engine, link) => {
    if (engine.links.delete(link.id) && link.kind === KIND_CLIENT) engine.output.counters.clients--;
  },
  (engine, link) => unbind(engine, link),
  (engine, link) => {
    link.enter("end");
    link.parse.carry = null;
    engine.output.timers.remove(link);
  },
  countTotals,
  (engine, link) => logHidden(engine, link, link.logLines),
  (engine, link, reason) => engine.output.limitReports.closed(link, reason),
  (engine, link, reason, flush) => engine.outlet.close(link.id, flush, reason),
  (engine, link, reason) => engine.observer.closed?.(link, reason),
  (engine, link) => {
    if (link.route === null) return;
    const isLast = engine.output.members.remove(link);
    if (link.route.registered) engine.observer.routeDown?.(link, isLast);
  },
  (_, link) => releaseMemory(link),
];

/** Ends a link; what is queued goes out first where `flush`. Never throws. */
export function closeLink(
  engine: RegistryHost,
  link: Link,
  reason: ClosedState,
  flush: boolean,
): void {
  if (link.state === "closed" || link.state === "closing") return;
  link.enter("close");
  link.closedReason = reason;
  for (const step of STEPS) {
    try {
      step(engine, link, reason, flush);
    } catch (error) {
      logFailure(engine, link, "close", error);
    }
  }
}

/** It gets nothing new, and closes as soon as its transport has taken what waits. */
export function closeOnceSent(engine: RegistryHost, link: Link): void {
  if (!isOpen(link) || link.hasEnded) return;
  link.hasEnded = true;
  engine.output.stalls.forget(link);
  engine.output.stalls.releaseAll(link);
  engine.observer.closing?.(link);
  dropSubscriptions(engine, link);
  endIfSent(engine, link);
}

/** Something that it sent is not taken yet; of a leaf node, whose next link must not overtake it, also: not delivered to all. */
export function isUnfinished({ output }: RegistryHost, link: Link): boolean {
  return output.deferredInput.hasInput(link) || (link.leaf !== null && output.jobs.hasFor(link));
}

/** Whether a link that loses its transport needs last turns, and there is room for what it holds until then. */
export function getsLastTurns(engine: RegistryHost, link: Link): boolean {
  return isUnfinished(engine, link) && hasRoomForLast(engine, link, 0);
}

/** Counts what waits of a link without a transport, and `packed` bytes that its driver still holds, until it closes. */
export function hasRoomForLast(engine: RegistryHost, link: Link, packed: number): boolean {
  if (engine.output.deferredInput.keepLast(link, packed, engine.options.maxClosingPending))
    return true;
  engine.output.limitReports.tell("max_closing_pending", link.account.name);
  return false;
}

/** Its transport is gone, and its last input is still to be taken: it gets nothing more, and waits for nobody. */
export function cutOff(engine: RegistryHost, link: Link): void {
  engine.output.stalls.forget(link);
  discardOutput(engine, link);
  link.queued = link.writeAt = 0;
  engine.observer.closing?.(link);
  engine.output.jobs.addFor(link, takenBack(engine, link));
}

function countTotals({ output }: RegistryHost, link: Link): void {
  const totals = output.counters.closed;
  totals.inMsgs += link.inMsgs;
  totals.inBytes += link.inBytes;
  totals.outMsgs += link.outMsgs;
  totals.outBytes += link.outBytes;
}
