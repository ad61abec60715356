/**
 * Guards work that nobody awaits: timer callbacks and the promises of accepting and dialling. An
 * exception fails only that piece of work. It is logged and never ends the process.
 */
import { internalErrorText } from "../core/runtime/guard.ts";
import type { Engine, LogLevel } from "../core/index.ts";
import { now } from "./clock.ts";

type Log = (level: LogLevel, label: string, text: string) => void;

export function logInternal(log: Log, place: string, error: unknown): void {
  log("error", "", internalErrorText(place, error));
}

/** Logs a rejection of `work`, then calls `failed` to release its resources. */
export function inBackground(
  log: Log,
  place: string,
  work: Promise<unknown>,
  failed: () => void = () => {},
): void {
  work.catch((error: unknown) => {
    logInternal(log, place, error);
    failed();
  });
}

/**
 * Wraps a timer or microtask callback that uses the engine. The wrapper updates the engine's time,
 * catches exceptions and flushes the output.
 */
export function onEngine<A extends readonly unknown[]>(
  host: { readonly engine: Engine; afterCall(): void },
  work: (...args: A) => void,
): (...args: A) => void {
  return (...args) => {
    host.engine.at(now(), () => work(...args));
    host.afterCall();
  };
}
