/**
 * Work of the server that nobody waits for: timers, and the promises of accepting and dialling. What it throws costs
 * what it was for, is logged with its place, and never ends the process.
 */
import { type Engine, type LogLevel, stackOf } from "../core/index.ts";
import { now } from "./clock.ts";

type Log = (level: LogLevel, label: string, text: string) => void;

export function logInternal(log: Log, place: string, error: unknown): void {
  const text = stackOf(error);
  log("error", "", `Internal error in ${place}: ${text}`);
}

/** `failed` gives back what the work held. */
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

/** A callback of a timer or a microtask that works on an engine: guarded, at its own time, with what it sends flushed. */
export function onEngine<A extends readonly unknown[]>(
  host: { readonly engine: Engine; afterCall(): void },
  work: (...args: A) => void,
): (...args: A) => void {
  return (...args) => {
    host.engine.at(now(), () => work(...args));
    host.afterCall();
  };
}
