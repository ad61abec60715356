/**
 * Guards the callbacks that receive asynchronous results. No engine call surrounds them, so an
 * exception would end the process. The function that produces a result applies the guard, and its
 * signature makes each caller name a `Requester`.
 */
import { stackOf } from "../bytes/error-text.ts";
import type { Requester } from "../contract/contract.ts";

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
