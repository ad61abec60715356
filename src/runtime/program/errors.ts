/** The errors of `publish`, `subscribe` and `request`. The codes are listed in docs/reference/errors.md. */
export type MessageErrorCode =
  | "BAD_SUBJECT"
  | "BAD_ARGUMENT"
  | "NO_ACCOUNT"
  | "MAX_PAYLOAD"
  | "MAX_PENDING"
  | "NO_RESPONDERS"
  | "TIMEOUT"
  | "REFUSED"
  | "STOPPED";

export class MessageError extends Error {
  readonly code: MessageErrorCode;

  constructor(code: MessageErrorCode, message: string) {
    super(message);
    this.name = "MessageError";
    this.code = code;
  }
}
