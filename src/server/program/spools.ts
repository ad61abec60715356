/** `server.spools`: the state and the messages of each spool. */
import { isValidSubject, utf8ToLatin1 } from "../../core/index.ts";
import type { SpooledMessage, SpoolState } from "../../spool/types.ts";
import type { SpoolSlot } from "../spool/slot.ts";
import { StartError } from "../start-error.ts";
import type { EventSpool } from "./events.ts";

/** A spool, with its state at the moment when it was listed. */
export interface ProgramSpool extends EventSpool, SpoolState {
  /** The spool's folder, or "" in memory. */
  readonly path: string;
  /** Copies of the oldest messages, 10 by default. `subject` may have wildcards. */
  peek(options?: { readonly count?: number; readonly subject?: string }): SpooledMessage[];
  /** Removes all messages, or those on `subject`, and returns their number. */
  purge(options?: { readonly subject?: string }): number;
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
    };
  });
}
