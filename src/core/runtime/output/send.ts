/** Control lines: appended to a link's outbox, and flushed with everything else when the call ends. */
import { utf8ToLatin1 } from "../../bytes/ascii.ts";
import type { ClosedState } from "../../contract/closed-state.ts";
import type { Link } from "../../model/link/link.ts";
import { WIRE_ERRORS, type WireErrorName } from "../../protocol/errors.ts";
import type { OutputHost } from "../host.ts";
import { traceOperation } from "../log/protocol-trace.ts";

/** Sends latin1 text. Of a hundred thousand lines the parts are not put together first. */
export function send(
  { output }: OutputHost,
  link: Link,
  text: string,
  middle = "",
  end = "",
): void {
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

/** Part of a line to a client; leaf links are paced by whole lines. */
export function sendBytes({ output }: OutputHost, link: Link, part: Uint8Array): void {
  const { out } = link;
  const { bytes } = out.reserve(part.length);
  bytes.set(part, out.position);
  out.advance(out.position + part.length);
  if (!link.dirty) output.markDirty(link);
}

/** Returns where the text ends. */
function put(bytes: Uint8Array, at: number, text: string): number {
  for (let i = 0; i < text.length; i++) bytes[at + i] = text.charCodeAt(i);
  return at + text.length;
}

/** The same for text that may hold any Unicode. */
export function sendUtf8(engine: OutputHost, link: Link, text: string): void {
  send(engine, link, utf8ToLatin1(text));
}

/** `-ERR`; the text may hold any Unicode. */
export function sendError(engine: OutputHost, link: Link, text: string): void {
  sendUtf8(engine, link, `-ERR '${text}'\r\n`);
  if (engine.options.trace) traceOperation(engine, link, "->>", `-ERR ${text}`);
}

/** `-ERR`, and the end of the link. */
export function fail(engine: OutputHost, link: Link, text: string, reason: ClosedState): void {
  sendError(engine, link, text);
  engine.close(link, reason);
}

/** One of the table's errors: logged, sent and the end of the link as its row says. */
export function refuse(engine: OutputHost, link: Link, error: WireErrorName): void {
  const { text, closes, logs } = WIRE_ERRORS[error];
  if (logs !== null) engine.log(logs, link, text);
  sendError(engine, link, text);
  if (closes !== null) engine.close(link, closes);
}

/** What a verbose client is told. */
export function sendOk(engine: OutputHost, link: Link): void {
  send(engine, link, "+OK\r\n");
  if (engine.options.trace) traceOperation(engine, link, "->>", "OK");
}
