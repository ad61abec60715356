/** Programs may throw anything, also what has no text. Whoever reports an error must not throw another. */

/** The text of whatever was thrown. */
export const messageOf = (error: unknown): string => textOf(error, "message");

/** The same with its place, where it has one. */
export const stackOf = (error: unknown): string => textOf(error, "stack");

function textOf(error: unknown, member: "message" | "stack"): string {
  try {
    const text: unknown = error instanceof Error ? (error[member] ?? error.message) : error;
    return String(text);
  } catch {
    return "a value without a text";
  }
}

/** Itself, if it is an error. */
export function errorOf(error: unknown): Error {
  try {
    if (error instanceof Error) return error;
  } catch {
    // A proxy that was revoked.
  }
  return new Error(messageOf(error));
}
