/** Parses and encodes plain JSON. Parse errors are discarded, because they can quote passwords. */

export type Parsed = { readonly ok: true; readonly value: unknown } | { readonly ok: false };

export function parseJson(text: string): Parsed {
  try {
    return { ok: true, value: JSON.parse(text) };
  } catch {
    return { ok: false };
  }
}

/** The log text for input that is not valid JSON. */
export const INVALID_JSON = "invalid JSON";

/** JSON as Go's encoder writes it, with `<`, `>`, `&` and the Unicode line separators escaped. */
export function goJson(value: unknown, indent = 0): string {
  return JSON.stringify(value, null, indent).replace(
    /[<>&\u2028\u2029]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
