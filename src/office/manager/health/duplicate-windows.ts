/** Finds the streams whose duplicate window is on course to need too much of the hub's memory. */
import { formatDuration, type Millis, printable } from "../../../core/index.ts";
import { type Problem, problemOf } from "../../../fleet/contract/problems.ts";
import { NANOS } from "../../../fleet/contract/settings.ts";
import { clockOf, type StreamInfo } from "../api.ts";

/** The approximate heap that nats-server needs for one ID of a spool. `bench/hub-size.mjs` measures it. */
const BYTES_PER_ID = 115;
const GIGABYTE = 1e9;
/** The first few messages of a new stream are spread over at least this time. */
const MIN_SPAN: Millis = 10_000;

type DatedStream = StreamInfo & {
  readonly config: { readonly retention: string; readonly first_seq?: number };
  readonly state: { readonly first_ts: string };
};

export function windowProblems(streams: readonly StreamInfo[]): Problem[] {
  return (streams as readonly DatedStream[]).flatMap((stream): Problem[] => {
    const window = (stream.config.duplicate_window ?? 0) / NANOS;
    const gigabytes = (BYTES_PER_ID * window * messagesPerMilli(stream)) / GIGABYTE;
    const text = `The duplicate window of ${printable(stream.config.name)} (${formatDuration(window)}) is on course to need ${gigabytes.toFixed(1)} GB of memory on each replica`;
    return gigabytes > 1 ? [problemOf("duplicate_window", text)] : [];
  });
}

/** The average since the oldest message. A stream that removes consumed messages is measured since its creation. */
function messagesPerMilli(stream: DatedStream): number {
  const { config, state, created } = stream;
  const [firstSeq, since] =
    config.retention === "limits"
      ? [state.first_seq, state.first_ts]
      : [config.first_seq ?? 1, created];
  const span = Math.max(MIN_SPAN, clockOf(stream)() - Date.parse(since));
  return (state.last_seq - firstSeq) / span;
}
