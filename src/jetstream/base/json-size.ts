/** Limits the JSON that is decoded in one step, where the cost depends on the number of values. */
import { effort } from "../../core/index.ts";
import type { Bus } from "./host.ts";

/** Decoding an object costs as much as decoding this many plain values. */
const VALUES_PER_OBJECT = 3;
const EFFORT_PER_VALUE = 8;
const [QUOTE, COMMA, BRACKET, BACKSLASH, BRACE] = [34, 44, 91, 92, 123];

/** Why the text must not be decoded, or null. Reports the limit, and counts the effort of decoding. */
export function jsonSizeFault(text: string, limit: number, bus: Bus): string | null {
  let values = 0;
  for (let at = 0, inString = false; at < text.length && values <= limit; at++) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) inString = !inString;
    else if (inString) at += code === BACKSLASH ? 1 : 0;
    else if (code === BRACE) values += VALUES_PER_OBJECT;
    else if (code === COMMA || code === BRACKET) values++;
  }
  effort.steps += text.length >> 3;
  if (values <= limit) {
    effort.steps += values * EFFORT_PER_VALUE;
    return null;
  }
  bus.reportLimit("request_values");
  return `more than ${limit} values (bounds.request_values)`;
}
