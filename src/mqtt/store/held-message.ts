/** The stored form of a QoS 2 message between PUBREC and PUBREL. See `docs/internals/formats.md`. */
import { StoreError } from "../errors.ts";
import type { Latin1 } from "../../core/index.ts";
import { headerBlock, headerValue, linesOf } from "../messages/headers.ts";
import type { HeldMessage } from "../messages/publisher.ts";

const HELD_VERSION = "1";

/** The message's own header lines are prefixed, so that the session stream does not act on them. */
export function heldHeader({
  subject,
  retain,
  lines,
  storeLines,
}: Pick<HeldMessage, "subject" | "retain" | "lines" | "storeLines">): string {
  const nested = (name: string, text: string): string =>
    text.replace(/[^\n]*\n/g, (line) => `${name}:${line}`);
  return headerBlock(
    `Version:${HELD_VERSION}\r\nSubject:${subject}\r\nRetain:${retain ? 1 : 0}\r\n` +
      nested("Live", lines) +
      nested("Stored", storeLines),
  );
}

export function heldMessageOf(header: string, data: Uint8Array, author: string): HeldMessage {
  const version = headerValue(header, "Version");
  if (version !== HELD_VERSION)
    throw new StoreError(`a held QoS 2 message has the unknown version ${version}`);
  const nested = (name: string): string =>
    linesOf(header)
      .split("\r\n")
      .flatMap((line) => (line.startsWith(`${name}:`) ? `${line.slice(name.length + 1)}\r\n` : []))
      .join("");
  return {
    subject: nested("Subject").slice(0, -2) as Latin1,
    payload: data,
    qos: 2,
    retain: headerValue(header, "Retain") === "1",
    lines: nested("Live"),
    storeLines: nested("Stored"),
    reply: "",
    author,
  };
}
