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
import { adjust, useAddress } from "../address.ts";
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
  /** The `key` of the subject's row. */
  readonly id: string;
  /** A key of `RANGES`, or "" for the latest readings. */
  readonly range: string;
}

function RangeBar({ name, id, range }: ChartProps): VNode {
  const download = (key: string, text: string): VNode => (
    <a href={`api/readings.csv?${new URLSearchParams({ name, key, range }).toString()}`} download>
      {text}
    </a>
  );
  return (
    <div class="card-head">
      <div class="ranges" role="group" aria-label="Range">
        {["", ...RANGES.keys()].map((one) => (
          <button key={one} aria-pressed={one === range} onClick={() => adjust({ range: one })}>
            {one.replace(/^./, (first) => first.toUpperCase()) || "Latest"}
          </button>
        ))}
      </div>
      {download(id, "Download CSV")}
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

/** `listed` is the subject's row, if the table shows it. It stands in until the chart has arrived. */
function ChartCard({
  listed,
  ...props
}: ChartProps & { listed: ReadingPageRow | undefined }): VNode {
  const { name, id, range } = props;
  const field = useAddress().setting("field");
  const { data: last, failure } = usePolled<ReadingChart>("chart", {
    name,
    key: id,
    field,
    range,
  });
  // The answer for the previous range stays until the next has arrived.
  const data =
    last && last.now - (last.since ?? last.now) === (RANGES.get(range) ?? 0) ? last : null;
  const audit = usePolled<ChartGaps>("gaps", { name, range });
  const bands = audit.data?.gaps ?? [];
  const row = last?.row ?? listed;
  const { fields = [], gaps = [] } = data ?? {};
  return (
    <section class={failure ? "card chart stale" : "card chart"} aria-label="Chart">
      <div class="card-head">
        <h2>{row ? localSubject(row) : "Chart"}</h2>
        {data && <p class="muted">{summaryOf(data)}</p>}
        {row?.silent && <State level="warning">{`Silent for ${duration(1000 * row.age)}`}</State>}
        {data && fields.some((one) => one.name !== "value") && (
          <select
            aria-label="Number to chart"
            value={field || fields[data.field]?.key}
            onChange={(event) => adjust({ field: event.currentTarget.value })}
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
  const table = useTable("readings.");
  const live = usePolled<ReadingsView>("readings", { ...table.query, name });
  const { data, failure } = live;
  const { setting } = useAddress();
  const [first, setFirst] = useState<string | undefined>(undefined);
  const charted = setting("chart") || first;
  const range = RANGES.has(setting("range")) ? setting("range") : "";
  const top = useRef<HTMLDivElement>(null);
  useEffect(() => setFirst((old) => old ?? data?.rows.find((row) => row.hasNumber)?.key), [data]);
  const choose = (row: ReadingPageRow): void => {
    if (row.key !== charted) adjust({ chart: row.key, field: "" });
    top.current?.firstElementChild?.scrollIntoView({ block: "nearest" });
  };
  const subject: Column<ReadingPageRow> = {
    title: "Subject",
    look: "wide",
    cell: (row) => (
      <button
        aria-pressed={row.key === charted}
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
        <ChartCard
          key={charted}
          name={name}
          id={charted}
          range={range}
          listed={data?.rows.find(({ key }) => key === charted)}
        />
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
