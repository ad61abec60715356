/** A card with a live table that the server filters, sorts and pages. On a phone, rows become cards. */
import { type ComponentChildren, Fragment, type VNode } from "preact";
import type { Paged } from "../../monitoring/dashboard/views.ts";
import { adjust, useAddress } from "../address.ts";
import type { Live } from "../api.ts";
import { count, sentence } from "../format.ts";

export interface Column<Row> {
  readonly title: string;
  readonly cell: (row: Row) => ComponentChildren;
  /** `number` aligns right. `wide` takes a whole line on a phone. `extra` needs a wide screen. */
  readonly look?: "number" | "narrow" | "wide" | "extra";
  /** The server's name for sorting by this column. */
  readonly sort?: string;
}

type TableQuery = {
  readonly q: string;
  readonly offset: number;
  readonly sort: string;
  readonly descending: boolean;
};

export interface TableState {
  readonly query: TableQuery;
  /** Returns to the first page, unless the change names an offset. */
  readonly change: (changes: Partial<TableQuery>) => void;
}

/** The state is in the address. A second table of a view needs a `prefix` for its settings. */
export function useTable(prefix = ""): TableState {
  const { setting } = useAddress();
  const query = {
    q: setting(`${prefix}q`),
    offset: Number(/^\d{1,9}$/.exec(setting(`${prefix}offset`))?.[0] ?? 0),
    sort: setting(`${prefix}sort`),
    descending: setting(`${prefix}descending`) === "true",
  };
  const change: TableState["change"] = (changes) => {
    const entries = Object.entries({ offset: 0, ...changes });
    adjust(
      Object.fromEntries(entries.map(([name, value]) => [prefix + name, String(value || "")])),
    );
  };
  return { query, change };
}

interface TableProps<Row> {
  readonly title: string;
  readonly state: TableState;
  readonly live: Live<Paged<Row>>;
  readonly columns: readonly Column<Row>[];
  readonly rowKey: (row: Row, index: number) => string | number;
  readonly empty: string;
  readonly rowClass?: (row: Row) => string;
  /** Content below a row, or null. */
  readonly expanded?: (row: Row) => VNode | null;
}

export function TableCard<Row>(props: TableProps<Row> & { readonly note?: string }): VNode {
  const { title, state, live, note } = props;
  return (
    <section class="card" aria-label={title}>
      <div class="card-head">
        <h2>
          {title} {live.data && <span class="count">{count(live.data.total)}</span>}
        </h2>
        {note && <p class="muted">{note}</p>}
        <input
          type="search"
          placeholder="Filter"
          aria-label={`Filter ${title.toLowerCase()}`}
          value={state.query.q}
          onInput={(event) => state.change({ q: event.currentTarget.value })}
        />
      </div>
      <Table {...props} />
    </section>
  );
}

export function Table<Row>(props: TableProps<Row>): VNode {
  const { title, state, live, columns, rowKey, rowClass, expanded } = props;
  const { data, failure } = live;
  if (failure !== null && (data === null || [400, 404, 500].includes(failure.status)))
    return <p class="empty">{sentence(failure.text)}</p>;
  if (data === null) return <p class="empty">Loading…</p>;
  if (data.total === 0)
    return (
      <p class="empty">{state.query.q === "" ? props.empty : "Nothing matches this filter."}</p>
    );
  return (
    <>
      <table aria-label={title}>
        <thead>
          <tr>
            {columns.map((column) => (
              <Heading key={column.title} column={column} state={state} />
            ))}
          </tr>
        </thead>
        <tbody>
          {data.rows.map((row, index) => {
            const below = expanded?.(row);
            return (
              <Fragment key={rowKey(row, index)}>
                <tr class={rowClass?.(row)}>
                  {columns.map(({ title: label, look, cell }) => (
                    <td key={label} class={look} data-label={label}>
                      {cell(row)}
                    </td>
                  ))}
                </tr>
                {below && (
                  <tr class="expanded">
                    <td class="wide" colSpan={columns.length}>
                      {below}
                    </td>
                  </tr>
                )}
              </Fragment>
            );
          })}
        </tbody>
      </table>
      {data.total > data.pageSize && <Pager page={data} state={state} />}
    </>
  );
}

function Heading<Row>({ column, state }: { column: Column<Row>; state: TableState }): VNode {
  const { title, look, sort } = column;
  const isSorted = state.query.sort === sort;
  const order = state.query.descending ? "descending" : "ascending";
  const descending = isSorted ? !state.query.descending : look === "number";
  return (
    <th scope="col" class={look} aria-sort={isSorted ? order : undefined}>
      {sort === undefined ? (
        title
      ) : (
        <button onClick={() => state.change({ sort, descending })}>{title}</button>
      )}
    </th>
  );
}

function Pager({ page, state }: { page: Paged<unknown>; state: TableState }): VNode {
  const { offset, pageSize, total, rows } = page;
  // `aria-disabled` keeps the focus on a button that has reached the last page.
  const button = (label: string, to: number): VNode => {
    const exists = to >= 0 && to < total;
    return (
      <button aria-disabled={!exists} onClick={() => exists && state.change({ offset: to })}>
        {label}
      </button>
    );
  };
  return (
    <div class="pager">
      <span class="muted">
        {count(offset + 1)}–{count(offset + rows.length)} of {count(total)}
      </span>
      {button("Previous", offset - pageSize)}
      {button("Next", offset + pageSize)}
    </div>
  );
}
