/** Turns any thrown value into text or an `Error`, without ever throwing. */

/** Also true for an error of another realm, which Node's own errors are under Jest. */
export const isError = (value: unknown): value is Error =>
  value instanceof Error || Object.prototype.toString.call(value) === "[object Error]";

/** The text of whatever was thrown. */
export const messageOf = (error: unknown): string => textOf(error, "message");

/** The stack trace of a thrown value, or its text if it has none. */
export const stackOf = (error: unknown): string => textOf(error, "stack");

function textOf(error: unknown, member: "message" | "stack"): string {
  try {
    const text: unknown = isError(error) ? (error[member] ?? error.message) : error;
    return String(text);
  } catch {
    return "a value without a text";
  }
}

/** Returns the value if it is an `Error`, and otherwise wraps its text in one. */
export function errorOf(error: unknown): Error {
  try {
    if (isError(error)) return error;
  } catch {
    // `instanceof` throws for a revoked Proxy.
  }
  return new Error(messageOf(error));
}
