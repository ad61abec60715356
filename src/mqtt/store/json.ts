/** Reads the JSON objects of JetStream's answers and of stored records. */
import { type Latin1, latin1ToUtf8, parseJson } from "../../core/index.ts";

/** The object in a string of bytes. Anything else gives an empty object. */
export function objectOf(text: string): object {
  const parsed = parseJson(latin1ToUtf8(text as Latin1));
  return parsed.ok && typeof parsed.value === "object" ? (parsed.value ?? {}) : {};
}
