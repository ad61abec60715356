/**
 * Catches exceptions between a driver and the engine. An exception is logged and closes the link
 * being processed, and the output of other links is still flushed.
 *
 * The methods in `DRIVER_CALLS` are wrapped on the prototype, so none can miss the guard. A test
 * compares the list with what higher layers call.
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
  "stopInput",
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

/** Four fixed arguments cover every method. A rest parameter would allocate on each call. */
type Call = (this: Guarded, a: unknown, b: unknown, c: unknown, d: unknown) => unknown;

export function guardCalls(engine: Record<(typeof DRIVER_CALLS)[number], unknown>): void {
  const methods = engine as unknown as Record<string, Call>;
  for (const name of DRIVER_CALLS) methods[name] = guarded(name, methods[name] as Call);
}

function guarded(name: string, call: Call): Call {
  return function (this: Guarded, a, b, c, d) {
    // A nested call is already covered by the outer guard.
    if (this.isGuarded) return call.call(this, a, b, c, d);
    this.isGuarded = true;
    try {
      return call.call(this, a, b, c, d);
    } catch (error) {
      const link = this.opening ?? linkOf(this, a);
      recover(this, link, name, error);
      // `open` must still return the link, now closed.
      return link;
    } finally {
      this.isGuarded = false;
      this.opening = null;
    }
  };
}

/** Closes the link and flushes. A second exception here must not reach the driver either. */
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
