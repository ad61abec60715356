/**
 * Handles unexpected exceptions. A bug here or in an application's handler closes the current
 * connection only, never another connection or the server.
 */
import { stackOf } from "../bytes/error-text.ts";
import type { OutputHost } from "./host.ts";
import type { Link } from "../model/link/link.ts";

/**
 * Logs the exception and closes the link being processed. `link` is null for the server's own work.
 */
export function failed(engine: OutputHost, link: Link | null, place: string, error: unknown): void {
  logFailure(engine, link, place, error);
  if (link !== null) engine.close(link, "Protocol Violation");
}

export function logFailure(
  engine: OutputHost,
  link: Link | null,
  place: string,
  error: unknown,
): void {
  const text = stackOf(error);
  try {
    engine.log("error", link, `Internal error in ${place}: ${text}`);
  } catch {
    // A failing logger must not keep a link from closing.
  }
}
