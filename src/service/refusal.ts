/** A refused request. Its message goes to the requester, so it must reveal nothing private. */

export class Refusal extends Error {
  readonly status: number;
  /** For programs; the HTTP API shows it beside the message. */
  readonly code: string;

  constructor(status: number, code: string, message: string) {
    super(message);
    this.status = status;
    this.code = code;
  }
}
