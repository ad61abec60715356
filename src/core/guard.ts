/**
 * The one guard between a driver and the engine. Whatever a driver calls goes through it: what is thrown is logged
 * with its place and ends the link whose turn it was, and the others get what is theirs.
 *
 * `DRIVER_CALLS` is put around the methods when the class is made, so that a method cannot forget it; a test holds
 * the list against what the layers above call.
 */
import { failed, logFailure } from "./runtime/failure.ts";
import { Link } from "./model/link/link.ts";
import type { OutputHost } from "./runtime/host.ts";

export const DRIVER_CALLS = [
  "open",
  "receive",
  "drained",
  "closed",
  "closing",
  "ended",
  "tlsEstablished",
  "advance",
  "publish",
  "authenticated",
  "reauthorize",
  "updateUser",
  "refreshLimits",
  "clockSet",
  "removeSubscription",
  "close",
  "refuse",
  "sendUtf8",
  "flush",
  "at",
] as const;

interface Guarded extends OutputHost {
  isGuarded: boolean;
  opening: Link | null;
  flush(): void;
}

/** Four arguments are the most that any of them has; a list of them would be made at every call. */
type Call = (this: Guarded, a: unknown, b: unknown, c: unknown, d: unknown) => unknown;

export function guardCalls(engine: Record<(typeof DRIVER_CALLS)[number], unknown>): void {
  const methods = engine as unknown as Record<string, Call>;
  for (const name of DRIVER_CALLS) methods[name] = guarded(name, methods[name] as Call);
}

function guarded(name: string, call: Call): Call {
  return function (this: Guarded, a, b, c, d) {
    // A call from inside the core: the one that came from outside is guarded.
    if (this.isGuarded) return call.call(this, a, b, c, d);
    this.isGuarded = true;
    try {
      return call.call(this, a, b, c, d);
    } catch (error) {
      const link = this.opening ?? linkOf(this, a);
      recover(this, link, name, error);
      // Whoever opens a link gets it, closed.
      return link;
    } finally {
      this.isGuarded = false;
      this.opening = null;
    }
  };
}

/** What is broken may break again here, and must not reach the driver either. */
function recover(engine: Guarded, link: Link | null, place: string, error: unknown): void {
  try {
    failed(engine, link, place, error);
    engine.flush();
  } catch (again) {
    logFailure(engine, link, "flush", again);
  }
}

/** The link that a call is about is its first argument. */
function linkOf(engine: Guarded, first: unknown): Link | null {
  if (first instanceof Link) return first;
  return typeof first === "number" ? (engine.links.get(first) ?? null) : null;
}
