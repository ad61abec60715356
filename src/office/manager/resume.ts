/** Finds where the new consumer of a known device must start, so that it repeats nothing. */
import type { JetStreamApi, StreamInfo } from "./api.ts";
import { receiversIn } from "./consumers.ts";
import { codeOf } from "./errors.ts";
import { Ledger } from "./requests/ledger.ts";
import { type Command, filterFor, scanCommands } from "./requests/commands.ts";
import { readStatuses } from "./statuses.ts";

/** A fleet works without `FLEET_RESULTS`, and a login for `add` need not be allowed to read messages. */
function unlessOutage(error: unknown): null {
  if (codeOf(error) === "UNAVAILABLE") throw error;
  return null;
}

interface Progress {
  /** The highest sequence that each device is known to have taken. */
  readonly last: Map<string, number>;
  /** The devices that have connected before, and may have taken later commands too. */
  readonly unsure: Set<string>;
}

/**
 * A device takes its commands in order, so one that it has taken stands for all earlier ones.
 * Timestamps tell a command from one in a recreated stream.
 */
export async function lastTaken(
  api: JetStreamApi,
  stream: StreamInfo,
  names: readonly string[],
): Promise<Progress> {
  const [last, unsure] = [new Map<string, number>(), new Set<string>()];
  if (stream.state.messages === 0 || names.length === 0) return { last, unsure };
  const reports = await readStatuses(api, names).catch(unlessOutage);
  const known = names.filter((name) => reports?.has(name));
  if (known.length === 0) return { last, unsure };
  const ledger = new Ledger(api, { names: known });
  await ledger.update().catch(unlessOutage);
  const receivers = receiversIn(stream.config, new Map(known.map((name) => [name, null])));
  const seen = new Set<object | undefined>();
  const visit = ({ id, seq, time, subject }: Command): void => {
    for (const name of receivers(subject)) {
      const store = reports?.get(name)?.status?.store;
      const entry = ledger.get(id, name);
      // A result belongs to the first request with its ID.
      const isAnswered = !seen.has(entry) && (entry?.result?.time ?? 0) >= time;
      const isReported = store?.seq === seq && Math.abs((store.seq_time ?? 0) - time) <= 1;
      if (isAnswered || isReported || entry?.copies.get(seq)?.event === "taken") {
        last.set(name, seq);
        unsure.delete(name);
      } else unsure.add(name);
      seen.add(entry);
    }
  };
  await scanCommands(api, stream, { filter: filterFor(stream, known) }, visit).catch(unlessOutage);
  return { last, unsure };
}
