/**
 * Closes links. Each step runs even if an earlier one threw, so that a link closed because of an
 * exception still releases all its resources.
 */
import type { RegistryHost } from "./host.ts";
import type { ClosedState } from "../contract/closed-state.ts";
import { logFailure } from "../runtime/failure.ts";
import { KIND_CLIENT } from "../model/link/kinds.ts";
import { isOpen, type Link } from "../model/link/link.ts";
import { discardOutput, endIfSent, flushNow } from "../runtime/output/flush.ts";
import { passToSuccessor, countUndelivered } from "../runtime/output/undelivered.ts";
import { dropSubscriptions, dropSubscriptionsTask } from "./drop-subscriptions.ts";
import { unbind } from "./subscriptions.ts";
import { logHidden } from "../runtime/log/violations.ts";
import { releaseMemory } from "./release-memory.ts";

type Step = (engine: RegistryHost, link: Link, reason: ClosedState, flush: boolean) => void;

const STEPS: readonly Step[] = [
  (engine, link) => engine.output.stalls.forget(link),
  (engine, link) => engine.observer.closing?.(link),
  (_, link, reason) => link.codec?.closing(reason),
  (engine, link) => engine.cluster.gateways.remove(link),
  (_, link) => passToSuccessor(link),
  dropSubscriptions,
  (engine, link, _, flush) => {
    if (flush) flushNow(engine, link);
  },
  countUndelivered,
  discardOutput,
  (engine, link) => {
    if (engine.links.delete(link.id) && link.kind === KIND_CLIENT) engine.output.counters.clients--;
  },
  (engine, link) => unbind(engine, link),
  (_, link) => {
    link.enter("end");
    link.parse.carry = null;
    link.deadlines.stop();
  },
  countTotals,
  (engine, link) => link.leaf?.handover.advance(engine.output),
  (engine, link) => logHidden(engine, link, link.logLines),
  (engine, link, reason) => engine.limits.reportClose(link, reason),
  (engine, link, reason, flush) => engine.outlet.close(link.id, flush, reason),
  (engine, link, reason) => engine.observer.closed?.(link, reason),
  (engine, link) => {
    if (link.route === null) return;
    const isLast = engine.cluster.members.remove(link);
    if (link.isRegistered) engine.observer.routeDown?.(link, isLast);
  },
  (_, link) => releaseMemory(link),
];

/** Closes a link, after writing its pending output if `flush` is set. Never throws. */
export function closeLink(
  engine: RegistryHost,
  link: Link,
  reason: ClosedState,
  flush: boolean,
): void {
  if (link.state === "closed" || link.state === "closing") return;
  link.enter("close");
  link.shutdown.reason = reason;
  for (const step of STEPS) {
    try {
      step(engine, link, reason, flush);
    } catch (error) {
      logFailure(engine, link, "close", error);
    }
  }
}

/** Closes a half-closed link once its pending output is written. It gets no new messages. */
export function closeOnceSent(engine: RegistryHost, link: Link): void {
  if (!isOpen(link) || link.shutdown.transport === "flushing") return;
  if (!link.shutdown.isDisconnected) link.shutdown.inputEnded("flush");
  engine.output.stalls.forget(link);
  engine.output.stalls.releaseAll(link);
  engine.observer.closing?.(link);
  passToSuccessor(link);
  dropSubscriptions(engine, link);
  endIfSent(engine, link);
}

/**
 * Whether some of a link's input is not parsed yet. For a leaf link, also whether a message is not
 * delivered to all receivers yet, because the peer's next link must not overtake it.
 */
export function isUnfinished({ scheduler }: RegistryHost, link: Link): boolean {
  return (
    scheduler.deferredInput.hasInput(link) || (link.leaf !== null && scheduler.jobs.hasFor(link))
  );
}

/** Whether a link that loses its connection has input left to process, and that input fits. */
export function keepsLastInput(engine: RegistryHost, link: Link): boolean {
  return isUnfinished(engine, link) && engine.scheduler.deferredInput.chargeLastInput(link, 0);
}

/** Ends the output of a disconnected link, which stays open until its last input is processed. */
export function cutOff(engine: RegistryHost, link: Link): void {
  engine.output.stalls.forget(link);
  passToSuccessor(link);
  countUndelivered(engine, link);
  discardOutput(engine, link);
  link.queued = link.deadlines.write = 0;
  engine.observer.closing?.(link);
  engine.scheduler.jobs.addFor(link, dropSubscriptionsTask(engine, link));
}

function countTotals({ output }: RegistryHost, link: Link): void {
  const totals = output.counters.closed;
  totals.inMsgs += link.inMsgs;
  totals.inBytes += link.inBytes;
  totals.outMsgs += link.outMsgs;
  totals.outBytes += link.outBytes;
}
