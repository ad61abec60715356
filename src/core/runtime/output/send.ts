/** Appends control lines to a link's outbox. They are flushed at the end of the current call. */
import { utf8ToLatin1 } from "../../bytes/ascii.ts";
import type { ClosedState } from "../../contract/closed-state.ts";
import type { Link } from "../../model/link/link.ts";
import { WIRE_ERRORS, type WireErrorName } from "../../protocol/errors.ts";
import type { OutputHost } from "../host.ts";
import { traceOperation } from "../log/protocol-trace.ts";

/** Sends Latin-1 text. It can be passed in three parts, which saves concatenation in bulk sends. */
export function send(
  { output }: Pick<OutputHost, "output">,
  link: Link,
  text: string,
  middle = "",
  end = "",
): void {
  if (link.codec !== null) return;
  const length = text.length + middle.length + end.length;
  const paced = link.paced;
  const out = paced === null ? link.out : paced.controlBox(link, output.pool);
  const { bytes } = out.reserve(length);
  let at = put(bytes, out.position, text);
  if (middle !== "") at = put(bytes, at, middle);
  if (end !== "") at = put(bytes, at, end);
  out.advance(at);
  if (paced !== null && out === link.out) paced.controlEnds(link, length);
  if (!link.dirty) output.markDirty(link);
}

/** Sends part of a line. For clients only, because leaf links are paced by whole lines. */
export function sendBytes({ output }: OutputHost, link: Link, part: Uint8Array): void {
  const { out } = link;
  const { bytes } = out.reserve(part.length);
  bytes.set(part, out.position);
  out.advance(out.position + part.length);
  if (!link.dirty) output.markDirty(link);
}

/** Writes the text and returns the position after it. */
function put(bytes: Uint8Array, at: number, text: string): number {
  for (let i = 0; i < text.length; i++) bytes[at + i] = text.charCodeAt(i);
  return at + text.length;
}

/** Sends text as UTF-8. */
export function sendUtf8(engine: OutputHost, link: Link, text: string): void {
  send(engine, link, utf8ToLatin1(text));
}

/** Sends `-ERR` with the text as UTF-8. */
export function sendError(engine: OutputHost, link: Link, text: string): void {
  sendUtf8(engine, link, `-ERR '${text}'\r\n`);
  if (engine.options.trace) traceOperation(engine, link, "->>", `-ERR ${text}`);
}

/** Sends `-ERR` and closes the link. */
export function fail(engine: OutputHost, link: Link, text: string, reason: ClosedState): void {
  sendError(engine, link, text);
  engine.close(link, reason);
}

/** Sends an error from `WIRE_ERRORS`, and logs it and closes the link as its row says. */
export function refuse(engine: OutputHost, link: Link, error: WireErrorName): void {
  const { text, closes, logs } = WIRE_ERRORS[error];
  if (logs !== null) engine.log(logs, link, text);
  sendError(engine, link, text);
  if (closes !== null) engine.close(link, closes);
}

/** Sends the +OK of verbose mode. */
export function sendOk(engine: OutputHost, link: Link): void {
  send(engine, link, "+OK\r\n");
  if (engine.options.trace) traceOperation(engine, link, "->>", "OK");
}
