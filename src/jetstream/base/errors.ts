/** Errors of the JetStream API and of publish acknowledgements. */
import type { StorageError } from "../../storage/index.ts";
import { API_ERRORS } from "./error-table.ts";

export type ApiErrorName = keyof typeof API_ERRORS;

/** API handlers throw it, and the dispatcher turns it into the `error` member of the response. */
export class ApiError extends Error {
  /** The HTTP-like status. */
  readonly code: number;
  readonly errCode: number;

  constructor(code: number, errCode: number, description: string) {
    super(description);
    this.code = code;
    this.errCode = errCode;
  }

  /** The same error, with a cause that nats-server does not have. */
  because(cause: string): ApiError {
    return new ApiError(this.code, this.errCode, `${this.message}: ${cause}`);
  }

  /** The error as it appears in responses. */
  toWire(): { code: number; err_code: number; description: string } {
    return { code: this.code, err_code: this.errCode, description: this.message };
  }
}

/** The error for a change that was applied, but whose write has failed. The store repeats the write. */
export function unsavedChange(name: ApiErrorName, { code, message }: StorageError): ApiError {
  const outcome = code === "closed" ? "" : "; the change is in force, but is not saved yet";
  return apiError(name, message + outcome);
}

/** The error of this name, with `details` in the places its description leaves open. */
export function apiError(name: ApiErrorName, ...details: readonly (string | number)[]): ApiError {
  const [errCode, code, template] = API_ERRORS[name];
  let next = 0;
  return new ApiError(
    code,
    errCode,
    template.replaceAll("{}", () => String(details[next++] ?? "")),
  );
}
