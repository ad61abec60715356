/**
 * Handles unexpected exceptions. A bug here or in an application's handler closes the current
 * connection only, never another connection or the server.
 */
import type { RefusedUser } from "../contract/contract.ts";
import { internalErrorText } from "./guard.ts";
import type { OutputHost } from "./host.ts";
import type { Link } from "../model/link/link.ts";

/**
 * Logs the exception and closes the link being processed. `link` is null for the server's own work.
 */
export function failed(engine: OutputHost, link: Link | null, place: string, error: unknown): void {
  logFailure(engine, link, place, error);
  if (link !== null) engine.close(link, "Protocol Violation");
}

export const FAILED_LOGIN: RefusedUser = {
  ok: false,
  error: "Authorization Violation",
  reason: "Authentication Failure",
  who: "",
};

/** Refuses a pending login after an exception, or closes a link that was being checked again. */
export function loginFailed(
  engine: OutputHost & { authenticated(link: Link, verdict: RefusedUser): void },
  link: Link,
  place: string,
  error: unknown,
): void {
  logFailure(engine, link, place, error);
  if (link.state === "authenticating") engine.authenticated(link, FAILED_LOGIN);
  else engine.close(link, "Protocol Violation");
  engine.scheduler.work.requestFlush();
}

export function logFailure(
  engine: OutputHost,
  link: Link | null,
  place: string,
  error: unknown,
): void {
  try {
    engine.log("error", link, internalErrorText(place, error));
  } catch {
    // A failing logger must not keep a link from closing.
  }
}
