/** A card with a list of messages, and the form fields that the message views share. */
import type { ComponentChildren, VNode } from "preact";
import type { MessageRow } from "../../monitoring/dashboard/message-views.ts";
import { useDraft } from "../address.ts";
import type { Failure } from "../api.ts";
import { State } from "../components/status.tsx";
import { clockTime, sentence, size } from "../format.ts";
import { formatPayload } from "./payload.ts";

/** A time during which a live view did not receive messages. */
export interface Gap {
  readonly from: number;
  readonly to: number;
}

export type ListRow = MessageRow | Gap;

interface ListProps {
  readonly title: string;
  readonly note: string;
  readonly rows: readonly ListRow[] | undefined;
  readonly failure: Failure | undefined;
  readonly empty: string;
  /** What precedes a row's sequence. Without it the sequence is not shown. */
  readonly numbered?: string;
  /** The buttons. */
  readonly children: ComponentChildren;
}

export function MessageList({
  title,
  note,
  rows,
  failure,
  empty,
  numbered,
  children,
}: ListProps): VNode {
  return (
    <section class="card" aria-label={title}>
      <div class="card-head">
        <h2>{title}</h2>
        <p class="muted">{note}</p>
        <div class="actions">{children}</div>
      </div>
      {failure && (
        <p class="empty" role="alert">
          {sentence(failure.text)}
        </p>
      )}
      {!failure && !rows?.length && <p class="empty">{rows ? empty : "Loading…"}</p>}
      <ul class="messages">
        {rows?.map((row) =>
          "seq" in row ? (
            <Item key={row.seq} row={row} number={numbered && `${numbered}${row.seq}`} />
          ) : (
            <GapItem key={`gap ${row.from}`} {...row} />
          ),
        )}
      </ul>
    </section>
  );
}

function GapItem({ from, to }: Gap): VNode {
  return (
    <li>
      <State level="warning">
        {`The view was paused or interrupted from ${clockTime(from)} to ${clockTime(to)}, so messages may be missing here.`}
      </State>
    </li>
  );
}

function Item({ row, number }: { row: MessageRow; number: string | undefined }): VNode {
  const { kind, text } = formatPayload(row);
  const facts = [
    number,
    // Swedish dates have the ISO order.
    new Date(row.at).toLocaleString("sv"),
    row.size === 0 ? "empty" : `${size(row.size)} ${kind}`,
    row.shown < row.size && `first ${size(row.shown)} shown`,
  ];
  return (
    <li>
      <div>
        <b>{row.subject}</b>
        <small>{facts.filter(Boolean).join(" · ")}</small>
        {row.headers && <code class="muted">{row.headers}</code>}
      </div>
      {text && (
        <pre tabIndex={0}>
          <code>{text}</code>
        </pre>
      )}
    </li>
  );
}

interface FieldProps {
  readonly label: string;
  readonly name: string;
  readonly placeholder?: string;
  readonly required?: boolean;
  readonly pattern?: string;
  /** What the address has for this field. */
  readonly value?: string;
}

export function Field({ label, value = "", ...input }: FieldProps): VNode {
  const [draft, edit] = useDraft(value);
  return (
    <label>
      {label}
      <input {...input} value={draft} onInput={edit} autocapitalize="off" spellcheck={false} />
    </label>
  );
}

/** Handles a form's submit event. `use` gets a function that returns an input by its name. */
export const submitted =
  (use: (input: (name: string) => HTMLInputElement) => void) =>
  (event: Event): void => {
    event.preventDefault();
    const { elements } = event.currentTarget as HTMLFormElement;
    use((name) => elements.namedItem(name) as HTMLInputElement);
  };
