/** Formats a payload for reading: JSON with indentation, and binary data as a hex dump. */
import type { MessageRow } from "../../monitoring/dashboard/message-views.ts";

const JSON_TOKEN = /"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g;
const MAX_INDENT = 16;

export function formatPayload({ body, isBinary }: MessageRow): { kind: string; text: string } {
  if (isBinary) return { kind: "binary", text: body.replaceAll(/..(?=.)/g, "$& ") };
  return isJson(body) ? { kind: "JSON", text: indented(body) } : { kind: "text", text: body };
}

function isJson(text: string): boolean {
  try {
    return typeof JSON.parse(text) === "object";
  } catch {
    return false;
  }
}

/** Changes only white space. `JSON.stringify` would round large numbers and drop repeated keys. */
function indented(json: string): string {
  let depth = 0;
  const newLine = (): string => `\n${"  ".repeat(Math.min(depth, MAX_INDENT))}`;
  return json.replaceAll(JSON_TOKEN, (token) => {
    if (token === "}" || token === "]") {
      depth--;
      return newLine() + token;
    }
    if (token === "{" || token === "[") depth++;
    else if (token !== ",") return token === ":" ? ": " : token.trim();
    return token + newLine();
  });
}
