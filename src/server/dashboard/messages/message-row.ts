/** Turns a message into the bounded text that the page shows. */
import { printable } from "../../../core/index.ts";
import type { MessageRow } from "../../../monitoring/dashboard/message-views.ts";
import type { Headers } from "../../../config/index.ts";

/** The most messages in one answer. */
export const PAGE_SIZE = 25;
const MAX_TEXT_BYTES = 16 * 1024;
const MAX_HEX_BYTES = 1024;
const MAX_HEADER_LENGTH = 2048;
/** Control characters other than tabs and line ends. */
const BINARY = /[^\P{Cc}\t\r\n]/u;

export interface RawMessage {
  readonly seq: number;
  readonly at: number;
  readonly subject: string;
  readonly headers: Headers;
  readonly data: Uint8Array;
}

export function messageRow({ seq, at, subject, headers, data }: RawMessage): MessageRow {
  const text = textOf(data);
  const shown = Math.min(data.length, text === null ? MAX_HEX_BYTES : MAX_TEXT_BYTES);
  const lines = [...headers].flatMap(([name, values]) => values.map((one) => `${name}: ${one}`));
  return {
    seq,
    at,
    subject: printable(subject),
    headers: printableLines(lines.join("\n").slice(0, MAX_HEADER_LENGTH)),
    size: data.length,
    shown,
    isBinary: text === null,
    body:
      text === null ? Buffer.from(data.subarray(0, shown)).toString("hex") : printableLines(text),
  };
}

const printableLines = (text: string): string => text.replaceAll(/[^\t\r\n]+/g, printable);

/** The start of the payload as text, or null if it is binary. */
function textOf(data: Uint8Array): string | null {
  try {
    // With `stream`, a character that the limit cuts in two is no error.
    const options = { stream: data.length > MAX_TEXT_BYTES };
    const text = new TextDecoder("utf-8", { fatal: true }).decode(
      data.subarray(0, MAX_TEXT_BYTES),
      options,
    );
    return BINARY.test(text) ? null : text;
  } catch {
    return null;
  }
}
