/** The readings on a device's page of `frond fleet serve --readings`: a chart, and each subject's last value. */
import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import {
  RANGES,
  type ChartGaps,
  type ReadingChart,
  type ReadingPageRow,
  readingsPrefix,
} from "../../fleet/contract/readings.ts";
import type { Paged } from "../../monitoring/dashboard/views.ts";
import { usePolled } from "../api.ts";
import { numberText, ReadingPlot } from "../components/reading-plot.tsx";
import { Pair, State } from "../components/status.tsx";
import { type Column, TableCard, useTable } from "../components/table.tsx";
import { count, dateText, duration, plural, sentence, size } from "../format.ts";

type ReadingsView = Paged<ReadingPageRow> & { silent: number; gaps: readonly string[] };

const MAX_LISTED_GAPS = 5;

const localSubject = ({ subject }: ReadingPageRow): string => subject.split(".").slice(2).join(".");

const COLUMNS: readonly Column<ReadingPageRow>[] = [
  {
    title: "Last value",
    look: "wide",
    cell: ({ text, truncated, size: bytes }) => (
      <Pair below={truncated === true ? `Cut from ${size(bytes)}` : ""}>
        <code class="lines" tabIndex={text.length > 100 ? 0 : undefined}>
          {(text || "(empty)").split(/(?<=,)(?=")/).map((member, i) => [member, <wbr key={i} />])}
        </code>
      </Pair>
    ),
  },
  {
    title: "Age",
    cell: ({ age, silent, silence }) => (
      <Pair below={silence}>
        {silent ? <State level="warning">{duration(1000 * age)}</State> : duration(1000 * age)}
      </Pair>
    ),
  },
  { title: "Time", cell: ({ time, timeNote }) => <Pair below={timeNote}>{dateText(time)}</Pair> },
  { title: "Stored", look: "number", cell: (row) => count(row.count) },
];

function summaryOf({ values, since, isSampled }: ReadingChart): string {
  if (values.length === 0)
    return `No reading ${since === undefined ? "" : "of this period "}can be charted`;
  const [low, high] = [Math.min(...values), Math.max(...values)].map(numberText);
  return `${plural(values.length, isSampled ? "sampled reading" : "reading")} ${low === high ? `of ${low}` : `from ${low} to ${high}`}`;
}

interface ChartProps {
  readonly name: string;
  readonly row: ReadingPageRow;
  /** A key of `RANGES`, or "" for the latest readings. */
  readonly range: string;
  readonly setRange: (range: string) => void;
}

function RangeBar({ name, row, range, setRange }: ChartProps): VNode {
  const download = (key: string, text: string): VNode => (
    <a href={`api/readings.csv?${new URLSearchParams({ name, key, range }).toString()}`} download>
      {text}
    </a>
  );
  return (
    <div class="card-head">
      <div class="ranges" role="group" aria-label="Range">
        {["", ...RANGES.keys()].map((one) => (
          <button key={one} aria-pressed={one === range} onClick={() => setRange(one)}>
            {one.replace(/^./, (first) => first.toUpperCase()) || "Latest"}
          </button>
        ))}
      </div>
      {download(row.key, "Download CSV")}
      {download("", "Download all subjects")}
    </div>
  );
}

/** The newest gaps. The chart shades all of them. */
function GapList({
  bands,
  failure,
}: {
  bands: ChartGaps["gaps"];
  failure: string | undefined;
}): VNode {
  const more = bands.length - MAX_LISTED_GAPS;
  return (
    <div class="gap-list">
      {failure !== undefined && (
        <small>{sentence(`The device's gaps are unknown: ${failure}`)}</small>
      )}
      {bands.slice(-MAX_LISTED_GAPS).map(({ from, to, text }) => (
        <State key={`${from} ${text}`} level="warning">
          {`Gap in this device's readings from ${dateText(from)} to ${dateText(to)}: ${text}`}
        </State>
      ))}
      {more > 0 && (
        <small>{`"frond fleet audit" also lists the ${count(more)} earlier gaps.`}</small>
      )}
    </div>
  );
}

function ChartCard(props: ChartProps): VNode {
  const { name, row, range } = props;
  const [field, setField] = useState("");
  const { data: last, failure } = usePolled<ReadingChart>("chart", {
    name,
    key: row.key,
    field,
    range,
  });
  // The answer for the previous range stays until the next has arrived.
  const data =
    last && last.now - (last.since ?? last.now) === (RANGES.get(range) ?? 0) ? last : null;
  const audit = usePolled<ChartGaps>("gaps", { name, range });
  const bands = audit.data?.gaps ?? [];
  const { silent, age } = data?.row ?? row;
  const { fields = [], gaps = [] } = data ?? {};
  return (
    <section class={failure ? "card chart stale" : "card chart"} aria-label="Chart">
      <div class="card-head">
        <h2>{localSubject(row)}</h2>
        {data && <p class="muted">{summaryOf(data)}</p>}
        {silent && <State level="warning">{`Silent for ${duration(1000 * age)}`}</State>}
        {data && fields.some((one) => one.name !== "value") && (
          <select
            aria-label="Number to chart"
            value={field || fields[data.field]?.key}
            onChange={(event) => setField(event.currentTarget.value)}
          >
            {fields.map((one) => (
              <option key={one.key} value={one.key}>
                {one.name}
              </option>
            ))}
          </select>
        )}
      </div>
      <RangeBar {...props} />
      {data === null && failure === null && <div class="empty">Loading…</div>}
      {data && data.values.length > 0 && (
        <ReadingPlot chart={data} bands={bands} label={summaryOf(data)} />
      )}
      <GapList bands={bands} failure={audit.failure?.text} />
      <small>{[...(failure ? [failure.text] : []), ...gaps].map(sentence).join(" ")}</small>
    </section>
  );
}

export function Readings({ name }: { name: string }): VNode {
  const table = useTable();
  const live = usePolled<ReadingsView>("readings", { ...table.query, name });
  const { data, failure } = live;
  const [charted, setCharted] = useState<ReadingPageRow | undefined>(undefined);
  const [range, setRange] = useState("");
  const top = useRef<HTMLDivElement>(null);
  useEffect(() => setCharted((old) => old ?? data?.rows.find((row) => row.hasNumber)), [data]);
  const choose = (row: ReadingPageRow): void => {
    setCharted(row);
    top.current?.firstElementChild?.scrollIntoView({ block: "nearest" });
  };
  const subject: Column<ReadingPageRow> = {
    title: "Subject",
    look: "wide",
    cell: (row) => (
      <button
        aria-pressed={row.key === charted?.key}
        title={`Chart ${row.subject}`}
        onClick={() => choose(row)}
      >
        {localSubject(row)}
      </button>
    ),
  };
  const warnings = data && [
    ...(failure ? [`These readings may be outdated: ${failure.text}`] : []),
    ...data.gaps,
  ];
  return (
    <div ref={top} class="stack readings">
      {charted && (
        <ChartCard key={charted.key} name={name} row={charted} range={range} setRange={setRange} />
      )}
      {warnings?.map((text) => (
        <State key={text} level="warning">
          {text}
        </State>
      ))}
      <TableCard
        title="Readings"
        note={data?.silent ? `${count(data.silent)} silent` : ""}
        state={table}
        live={live}
        columns={[subject, ...COLUMNS]}
        rowKey={(row) => row.key}
        rowClass={(row) => (row.silent ? "warning" : "")}
        empty={`The hub has no readings on ${readingsPrefix(name)}> yet.`}
      />
    </div>
  );
}
