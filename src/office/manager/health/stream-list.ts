/** Lists the account's streams, including those that the hub has but cannot use. */
import { printable } from "../../../core/index.ts";
import { COMMANDS_STREAM, RESULTS_STREAM, STATUS_STREAM } from "../../../fleet/contract/names.ts";
import { type Problem, problemOf } from "../../../fleet/contract/problems.ts";
import { READINGS_STREAM } from "../../../fleet/contract/readings.ts";
import { CODES, hasCode, isOfflineStream, type JetStreamApi, type StreamInfo } from "../api.ts";

const OWN_STREAMS = [COMMANDS_STREAM, STATUS_STREAM, RESULTS_STREAM];
export const FLEET_STREAMS = [...OWN_STREAMS, READINGS_STREAM];
const MAX_REASON = 300;
const MEMBERS_REMEDY = "Start the members of the hub's cluster that hold it";

/** The members with which a list of streams or consumers names those that it leaves out. */
export interface Omissions {
  readonly missing?: readonly string[] | null;
  /** By name, why the hub cannot open it. */
  readonly offline?: Readonly<Record<string, string>>;
}

export interface StreamList {
  readonly streams: readonly StreamInfo[];
  /** By name, the hub's reason. It is "" for a stream whose cluster members do not answer. */
  readonly offline: ReadonlyMap<string, string>;
}

/** Never rejects. A login that may not list streams asks for those of a fleet. */
export async function listStreams(api: JetStreamApi): Promise<StreamList> {
  const streams: StreamInfo[] = [];
  const offline = new Map<string, string>();
  try {
    const listed = new Set<string>();
    for (let [offset, isLast] = [0, false]; !isLast;) {
      const page = await api.call<Omissions & { total: number; streams: StreamInfo[] | null }>(
        "STREAM.LIST",
        { offset },
      );
      // nats-server counts offline streams in offsets and in the total, so its pages can overlap.
      for (const stream of page.streams ?? [])
        if (!listed.has(stream.config.name)) {
          listed.add(stream.config.name);
          streams.push(stream);
        }
      offset += page.streams?.length ?? 0;
      for (const name of page.missing ?? [])
        if (FLEET_STREAMS.includes(name)) offline.set(name, "");
      for (const [name, reason] of Object.entries(page.offline ?? {})) offline.set(name, reason);
      isLast = offset >= page.total || !page.streams?.length;
    }
  } catch (error) {
    if (!hasCode(error, CODES.denied, CODES.noResponders)) return { streams, offline };
    const ask = async (name: string): Promise<void> => {
      try {
        streams.push(await api.call<StreamInfo>(`STREAM.INFO.${name}`));
      } catch (cause) {
        if (isOfflineStream(cause)) offline.set(name, cause.reason.replace(/^.*?offline(: )?/, ""));
      }
    };
    await Promise.all([RESULTS_STREAM, READINGS_STREAM].map(ask));
  }
  return { streams, offline };
}

export const reasonText = (reason: string): string =>
  reason === "" ? "" : `: ${printable(reason).slice(0, MAX_REASON)}`;

export function offlineProblems({ offline }: StreamList): Problem[] {
  return [...offline].map(([name, reason]) => {
    const text = `The stream ${printable(name)} is offline${reasonText(reason)}`;
    const problem = problemOf("stream_offline", text);
    return reason === "" ? { ...problem, remedy: MEMBERS_REMEDY } : problem;
  });
}

/** The offline streams that may hold readings. `subject` omits those known to store other subjects. */
export async function offlineReadings(api: JetStreamApi, subject?: string): Promise<Problem[]> {
  const { offline } = await listStreams(api);
  let others = [...offline].filter(([name]) => !OWN_STREAMS.includes(name));
  if (subject !== undefined && others.length > 0) {
    const named = await api.call<{ streams: string[] | null }>("STREAM.NAMES", { subject }).then(
      ({ streams }) => [READINGS_STREAM, ...(streams ?? [])],
      () => null,
    );
    others = others.filter(([name]) => named?.includes(name) ?? true);
  }
  return offlineProblems({ streams: [], offline: new Map(others) });
}
