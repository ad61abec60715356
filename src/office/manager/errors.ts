/** The errors of the fleet manager. `docs/reference/errors.md` describes their codes. */
import { messageOf } from "../../core/index.ts";

export type FleetErrorCode =
  | "BAD_ARGUMENT"
  | "NO_FLEET"
  | "NO_DEVICE"
  | "NO_REQUEST"
  | "ID_IN_USE"
  | "NO_JETSTREAM"
  | "DENIED"
  | "UNAVAILABLE"
  | "REFUSED";

export class FleetError extends Error {
  override name = "FleetError";
  readonly code: FleetErrorCode;

  constructor(code: FleetErrorCode, message: string, cause?: unknown) {
    super(message, { cause });
    this.code = code;
  }
}

export const codeOf = (error: unknown): FleetErrorCode =>
  error instanceof FleetError ? error.code : "UNAVAILABLE";

/** Turns a rejection into an error that begins with what could not be done. */
export const cannot =
  (what: string) =>
  (error: unknown): never => {
    throw new FleetError(codeOf(error), `cannot ${what}: ${messageOf(error)}`, error);
  };

export const badArgument = (message: string): FleetError => new FleetError("BAD_ARGUMENT", message);
