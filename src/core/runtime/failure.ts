/** A defect of ours, or of a program's handler, costs the connection at hand: never another one, never the server. */
import { stackOf } from "../bytes/error-text.ts";
import type { OutputHost } from "./host.ts";
import type { Link } from "../model/link/link.ts";

/** Logs what was thrown, and where, and closes the link whose turn it was; null where it was the server's own. */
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
    // A log that cannot be written to must not keep a link from closing.
  }
}
