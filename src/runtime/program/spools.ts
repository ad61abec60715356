/** `server.spools`: the state and the messages of each spool. */
import { isValidSubject, utf8ToLatin1 } from "../../core/index.ts";
import type { SpooledMessage, SpoolState } from "../../spool/types.ts";
import type { SpoolSlot } from "../spool/slot.ts";
import { StartError } from "../start-error.ts";
import { Timer } from "../timer.ts";
import type { EventSpool } from "./events.ts";

const DRAIN_POLL_INTERVAL = 25;
/** The times of a burst may run ahead of the clock. */
const CLOCK_LEAD = 1000;

export interface DrainOptions {
  /** Ends the wait, which then rejects with the signal's reason. The messages stay in the spools. */
  readonly signal?: AbortSignal | undefined;
}

/** A spool, with its state at the moment when it was listed. */
export interface ProgramSpool extends EventSpool, SpoolState {
  /** The spool's folder, or "" in memory. */
  readonly path: string;
  /** Copies of the oldest messages, 10 by default. `subject` may have wildcards. */
  peek(options?: { readonly count?: number; readonly subject?: string }): SpooledMessage[];
  /** Removes all messages, or those on `subject`, and returns their number. */
  purge(options?: { readonly subject?: string }): number;
  /**
   * Adds the messages of a period to the backlog again, as far as `keepDelivered` has kept them. It
   * resolves with their number once all have found room. `until` is exclusive.
   */
  resend(options: { readonly since: Date; readonly until?: Date | undefined }): Promise<number>;
}

/** @internal */
export function programSpools(server: { readonly spools: SpoolSlot }): ProgramSpool[] {
  return (server.spools.service?.views() ?? []).map((linked): ProgramSpool => {
    const { spool, remoteId, account, peer, path, state } = linked;
    const checked = (subject: string): string => {
      if (server.spools.service?.active.includes(linked) !== true) {
        throw new StartError("STOPPED", `the spool for ${peer} is closed`);
      }
      if (isValidSubject(utf8ToLatin1(subject))) return subject;
      throw new StartError("BAD_OPTIONS", `"${subject}" is not a valid subject`);
    };
    return {
      remoteId,
      account,
      peer,
      path,
      ...state,
      peek: ({ count = 10, subject = ">" } = {}) => spool.queue.peek(count, checked(subject)),
      purge: ({ subject = ">" } = {}) => spool.purge(checked(subject)),
      resend: ({ since, until = new Date(Math.abs(spool.queue.date) + CLOCK_LEAD) }) =>
        new Promise((resolve, reject) => {
          checked(">");
          if (!(since instanceof Date && until instanceof Date && since < until))
            throw new StartError("BAD_OPTIONS", "resend needs the dates since and until, in order");
          if (spool.queue.kept.time === 0) {
            const needs = "keep_delivered, and its messages in files";
            throw new StartError("BAD_OPTIONS", `to resend, the spool for ${peer} needs ${needs}`);
          }
          spool.resend({ since: since.getTime(), until: until.getTime() }, (error, count) =>
            error === null ? resolve(count) : reject(error),
          );
        }),
    };
  });
}

/** @internal Resolves when `flush` has resolved and every spool is empty. */
export async function spoolsDrained(
  server: { readonly spools: SpoolSlot; checkRunning(): void },
  flush: () => Promise<void>,
  { signal }: DrainOptions,
): Promise<void> {
  signal?.throwIfAborted();
  server.checkRunning();
  const { promise: aborted, reject } = Promise.withResolvers<never>();
  const abort = (): void => reject(signal?.reason);
  signal?.addEventListener("abort", abort);
  await Promise.race([aborted, server.spools.settled.then(flush)]).finally(() =>
    signal?.removeEventListener("abort", abort),
  );
  for (;;) {
    // A stopped server has no spools, although their messages were not sent.
    server.checkRunning();
    if (!server.spools.service?.active.some(({ state }) => state.msgs > 0)) return;
    await new Promise<void>((wake) => void new Timer(wake).after(DRAIN_POLL_INTERVAL));
    signal?.throwIfAborted();
  }
}
