/**
 * Guards the callbacks that receive asynchronous results. No engine call surrounds them, so an
 * exception would end the process. The function that produces a result applies the guard, and its
 * signature makes each caller name a `Requester`.
 */
import { stackOf } from "../bytes/error-text.ts";

/** The login or other work that waits for a result. */
export interface Requester {
  /** Logs an exception from the handling of a result, and ends the work that waited for it. */
  readonly failed: (place: string, error: unknown) => void;
}

export function internalErrorText(place: string, error: unknown): string {
  return `Internal error in ${place}: ${stackOf(error)}`;
}

/** A requester that has no work to end. */
export function loggingRequester(log: (text: string) => void): Requester {
  return { failed: (place, error) => log(internalErrorText(place, error)) };
}

/** Returns a function that calls `callback` and never throws. */
export function guarded<A extends readonly unknown[]>(
  requester: Requester,
  place: string,
  callback: (...args: A) => void,
): (...args: A) => void {
  return (...args) => {
    try {
      callback(...args);
    } catch (error) {
      try {
        requester.failed(place, error);
      } catch {
        // The log is part of what has failed, so the second exception cannot be reported.
      }
    }
  };
}
