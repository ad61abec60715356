/** The requests on the pages of `frond fleet serve`: all of them, those of one ID, and those of one device. */
import type { VNode } from "preact";
import { CONFIG_SUBJECT } from "../../fleet/contract/names.ts";
import type { Problem } from "../../fleet/contract/problems.ts";
import {
  markOf,
  REQUEST_LEVELS,
  type RequestOverview,
  type RequestPageRow,
  type RequestRow,
} from "../../fleet/contract/rows.ts";
import type { Paged } from "../../monitoring/dashboard/views.ts";
import { type Live, usePolled } from "../api.ts";
import { Icon, Pair, State } from "../components/status.tsx";
import { type Column, TableCard, useTable } from "../components/table.tsx";
import { dateText, NONE, sentence, size } from "../format.ts";

export const linkTo = (kind: "device" | "request", key: string): VNode => (
  <a href={`#/${kind}/${encodeURIComponent(key)}`}>{key}</a>
);

export function Alerts({
  failures,
  problems = [],
}: {
  failures: readonly string[];
  problems?: readonly Problem[] | undefined;
}): VNode {
  return (
    <div role="alert">
      {failures.map((text) => (
        <div key={text} class="banner down offline">
          <Icon level="down" />
          <p>{sentence(text)}</p>
        </div>
      ))}
      {problems.map(({ text, remedy }) => (
        <div key={text} class="banner warning offline">
          <Icon level="warning" />
          <p>
            <b>{sentence(text)}</b> {sentence(remedy)}
          </p>
        </div>
      ))}
    </div>
  );
}

/** A table without data shows the failure itself. */
function Refreshed({
  live: { data, failure },
  children,
}: {
  live: Live<unknown>;
  children: VNode;
}): VNode {
  return (
    <div>
      <Alerts
        failures={data !== null && failure ? [`the states may have changed: ${failure.text}`] : []}
      />
      <div class={data !== null && failure ? "stack stale" : "stack"}>{children}</div>
    </div>
  );
}

const REQUEST: Column<Pick<RequestRow, "id" | "subject">> = {
  title: "Request",
  look: "wide",
  cell: ({ id, subject = "" }) => <Pair below={subject}>{linkTo("request", id)}</Pair>,
};
const DEVICE: Column<RequestRow> = {
  title: "Device",
  look: "wide",
  cell: ({ name, subject = "" }) => <Pair below={subject}>{linkTo("device", name)}</Pair>,
};
const SENT: Column<Pick<RequestRow, "sent">> = {
  title: "Sent",
  cell: ({ sent }) => dateText(sent),
};

const OVERVIEW: readonly Column<RequestOverview>[] = [
  REQUEST,
  {
    title: "Devices",
    look: "wide",
    cell: ({ level, summary }) => <State level={level}>{summary}</State>,
  },
  SENT,
];

/** A longer payload or answer is folded. */
const [MAX_LENGTH, MAX_LINES] = [200, 4];
const PREVIEW_LENGTH = 40;

function content(text: string | null | undefined, fullSize: number | undefined): VNode | string {
  if (!text) return NONE;
  const isLong = text.length > MAX_LENGTH || text.split("\n").length > MAX_LINES;
  const whole = (
    <Pair below={fullSize === undefined ? "" : `Cut from ${size(fullSize)}`}>
      <code class="lines" tabIndex={isLong ? 0 : undefined}>
        {text}
      </code>
    </Pair>
  );
  if (!isLong) return whole;
  return (
    <details>
      <summary>
        <code>{text.slice(0, PREVIEW_LENGTH)}…</code>
      </summary>
      {whole}
    </details>
  );
}

function payloadOf({ payload, payload_truncated, subject = "" }: RequestPageRow): VNode | string {
  if (`.${subject}`.endsWith(`.${CONFIG_SUBJECT}`)) return "Hidden, because it may hold passwords";
  return payload === undefined ? "No longer stored" : content(payload, payload_truncated);
}

const OUTCOME: readonly Column<RequestPageRow>[] = [
  {
    title: "State",
    look: "wide",
    cell: (row) => (
      <State level={REQUEST_LEVELS[row.state]}>
        {`${row.state}${markOf(row) && ` (${markOf(row)})`}${row.error ? `: ${row.error}` : ""}`}
      </State>
    ),
  },
  { title: "Payload", look: "wide", cell: payloadOf },
  { title: "Answer", look: "wide", cell: ({ answer, truncated }) => content(answer, truncated) },
  SENT,
  { title: "Finished", cell: ({ finished }) => dateText(finished) },
];

export function Requests(): VNode {
  const table = useTable();
  const live = usePolled<Paged<RequestOverview>>("requests", table.query);
  return (
    <Refreshed live={live}>
      <TableCard
        title="Requests"
        state={table}
        live={live}
        columns={OVERVIEW}
        rowKey={(row) => row.id}
        rowClass={(row) => row.level}
        empty='The hub has no requests. Send one with "frond fleet request NAME SUBJECT BODY".'
      />
    </Refreshed>
  );
}

export function Results({ of }: { of: { id: string } | { name: string } }): VNode {
  const table = useTable();
  const live = usePolled<Paged<RequestPageRow> & { summary: string }>("results", {
    ...table.query,
    ...of,
  });
  return (
    <Refreshed live={live}>
      <TableCard
        title={"id" in of ? `Request ${of.id}` : "Requests"}
        note={live.data?.summary ?? ""}
        state={table}
        live={live}
        columns={["id" in of ? DEVICE : REQUEST, ...OUTCOME]}
        rowKey={({ id, name }) => `${id} ${name}`}
        rowClass={({ state }) => REQUEST_LEVELS[state]}
        empty={
          "id" in of
            ? "The hub has no request with this ID. If another client published it, it may have expired at the hub."
            : "The hub has no requests for this device."
        }
      />
    </Refreshed>
  );
}
