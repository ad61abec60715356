/** Turns any thrown value into text or an `Error`, without ever throwing. */

/** The text of whatever was thrown. */
export const messageOf = (error: unknown): string => textOf(error, "message");

/** The stack trace of a thrown value, or its text if it has none. */
export const stackOf = (error: unknown): string => textOf(error, "stack");

function textOf(error: unknown, member: "message" | "stack"): string {
  try {
    const text: unknown = error instanceof Error ? (error[member] ?? error.message) : error;
    return String(text);
  } catch {
    return "a value without a text";
  }
}

/** Returns the value if it is an `Error`, and otherwise wraps its text in one. */
export function errorOf(error: unknown): Error {
  try {
    if (error instanceof Error) return error;
  } catch {
    // `instanceof` throws for a revoked Proxy.
  }
  return new Error(messageOf(error));
}
