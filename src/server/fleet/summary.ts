/** Builds a device's status from the health of its link and from its command queue. */
import { type Millis, printable } from "../../core/index.ts";
import { remoteHealth } from "../../monitoring/index.ts";
import type { Remote } from "../remotes/remote.ts";
import { FROND_VERSION } from "../version.ts";
import type { CommandQueue } from "../../fleet/device/queue.ts";
import type { FleetServer } from "./slot.ts";
import { type Status, STATUS_VERSION } from "../../fleet/contract/status.ts";

const MAX_TEXT = 120;

/** When the device's credentials expire, in seconds since 1970, or 0. */
export interface Expiries {
  readonly jwt: number;
  readonly cert: number;
}

const seconds = (time: Millis): number => Math.floor(time / 1000);
const short = (text: string): string => printable(text).slice(0, MAX_TEXT);

export function commandLosses({ state, damaged }: CommandQueue): Record<string, number> {
  return { max_age: state.discarded_max_age, ttl: state.discarded_ttl, damaged };
}

export function deviceStatus(
  server: FleetServer,
  remote: Remote,
  queue: CommandQueue,
  problem: string,
  expiries: Expiries,
): Status {
  const now = server.platform.clock.now();
  const spools = server.spools.service?.views().filter((one) => one.remoteId === remote.id) ?? [];
  const { spool, dropped } = remoteHealth({ engine: server.engine, now, spools }, remote);
  const [oldest] = queue.commands;
  const discards = [
    ...(spool?.losses ?? []).map(({ cause, count }) => [cause, count] as const),
    ["dropped", dropped] as const,
    ...Object.entries(commandLosses(queue)).map(
      ([cause, count]) => [`command_${cause}`, count] as const,
    ),
  ].filter(([, count]) => count > 0);
  const spoolError = spools[0]?.state.error;
  const spoolProblem = spoolError
    ? `cannot write its spool: ${spoolError}`
    : spool?.isFull && "has a full spool";
  const trouble = problem || spoolProblem;
  return {
    version: STATUS_VERSION,
    frond: FROND_VERSION,
    uptime: seconds(now - server.started),
    backlog: {
      msgs: spool?.msgs ?? 0,
      bytes: spool?.bytes ?? 0,
      oldest_age: seconds(spool?.oldestAge ?? 0),
      ...(spool && spool.discardsIn !== null && { discards_in: seconds(spool.discardsIn) }),
    },
    discards: Object.fromEntries(discards),
    ...(oldest && {
      commands: { msgs: queue.commands.size, oldest_age: seconds(queue.ageOf(oldest)) },
    }),
    ...(trouble && { problem: short(trouble) }),
    ...(remote.lastError && { last_error: short(remote.lastErrorText) }),
    ...(expiries.jwt > 0 && { jwt_expires: expiries.jwt }),
    ...(expiries.cert > 0 && { cert_expires: expiries.cert }),
  };
}
