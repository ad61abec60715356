/**
 * The error that `startServer` and `Server` methods reject with. docs/reference/errors.md lists the codes.
 */
export type StartErrorCode =
  | "PORT_IN_USE"
  | "LISTEN_FAILED"
  | "BAD_TLS"
  | "BAD_OPTIONS"
  | "STORE_FAILED"
  | "LINKS_DOWN"
  | "MEMBERS_MISSING"
  | "NO_INTEREST"
  | "NEEDS_RESTART"
  | "STOPPED";

export class StartError extends Error {
  readonly code: StartErrorCode;

  constructor(code: StartErrorCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.name = "StartError";
    this.code = code;
  }
}
