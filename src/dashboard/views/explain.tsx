/** The form that says whether a subject would cross each link, and which rule stops it. */
import type { VNode } from "preact";
import type { CrossingRow, VerdictView } from "../../monitoring/dashboard/views.ts";
import { useAddress, useDraft, visit } from "../address.ts";
import { useView } from "../api.ts";
import { Pair, State } from "../components/status.tsx";
import { type Column, TableCard, useTable } from "../components/table.tsx";
import { KIND_NAMES, plural, sentence } from "../format.ts";

type Question = { readonly subject: string; readonly acc: string };

function Verdict({ crosses, reasons, note }: VerdictView): VNode {
  return (
    <div class="verdict">
      <State level={crosses ? "up" : "down"}>{crosses ? "Crosses" : "Does not cross"}</State>
      {reasons.map(({ text, where }, i) => (
        <Pair key={i} below={where}>
          {text}
        </Pair>
      ))}
      {note && <small>{note}</small>}
    </div>
  );
}

const COLUMNS: readonly Column<CrossingRow>[] = [
  {
    title: "Link",
    look: "wide",
    cell: ({ name, kind, accountName }) => (
      <Pair below={KIND_NAMES[kind] + (accountName === "$G" ? "" : ` · ${accountName}`)}>
        <b>{name}</b>
      </Pair>
    ),
  },
  { title: "Published here", look: "wide", cell: (row) => <Verdict {...row.out} /> },
  { title: "Published at the other end", look: "wide", cell: (row) => <Verdict {...row.in} /> },
];

export function Explain(): VNode {
  const { setting } = useAddress();
  const question = { subject: setting("subject"), acc: setting("acc") };
  const [subject, editSubject] = useDraft(question.subject);
  const [account, editAccount] = useDraft(question.acc);
  const accounts = useView("accounts", { q: account }).data?.rows ?? [];
  const submit = (event: Event): void => {
    event.preventDefault();
    visit("#/explain", { subject: subject.trim(), acc: account.trim() });
  };
  return (
    <>
      <section class="card padded stack">
        <div>
          <h2>Would this subject cross?</h2>
          <p class="muted">
            The server checks every link in both directions. It publishes nothing.
          </p>
        </div>
        <form class="question" onSubmit={submit}>
          <label>
            Subject
            <input
              name="subject"
              value={subject}
              onInput={editSubject}
              required
              placeholder="orders.new"
              autocapitalize="off"
              spellcheck={false}
            />
          </label>
          <label>
            Account (optional)
            <input list="accounts" value={account} onInput={editAccount} />
          </label>
          <datalist id="accounts">
            {accounts.map(({ id, name }) => (
              <option key={id} value={id} label={name} />
            ))}
          </datalist>
          <button class="primary">Check</button>
        </form>
      </section>
      {question.subject && <Answer key={`${question.acc} ${question.subject}`} {...question} />}
    </>
  );
}

function Answer(question: Question): VNode {
  const table = useTable();
  const live = useView("explain", { ...table.query, ...question });
  const { data, failure } = live;
  if (failure?.status === 400)
    return (
      <p class="banner down" role="alert">
        {sentence(failure.text)}
      </p>
    );
  return (
    <>
      <p role="status">
        {data && (
          <>
            A message published here on <code>{question.subject}</code>{" "}
            {data.account && (
              <>
                in account <b>{data.accountName}</b>
              </>
            )}{" "}
            crosses <b>{data.crossing === 0 ? "no link" : plural(data.crossing, "link")}</b>
            {data.account === "" && ", counting each account that has links"}.{" "}
            {data.notes.map(sentence).join(" ")}
          </>
        )}
      </p>
      <TableCard
        title="Links"
        state={table}
        live={live}
        columns={COLUMNS}
        rowKey={(_, index) => index}
        empty={`This ${question.acc === "" ? "server" : "account"} has no links.`}
      />
    </>
  );
}
