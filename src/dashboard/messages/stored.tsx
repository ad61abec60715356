/** The views of stored messages: a spool's oldest ones, a stream's, and a bucket's keys. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { adjust, useAddress, useDraft, visit } from "../address.ts";
import { count, messagesHref, plural, sentence } from "../format.ts";
import { Field, MessageList, submitted } from "./list.tsx";
import { useAnswer } from "./session.ts";

interface Choice {
  /** What the address names, or "". */
  readonly chosen: string;
  /** The user's account. */
  readonly account: string;
}

export function Spools({ chosen, account }: Choice): VNode {
  const { data, failure } = useAnswer("spools");
  const fullest = data?.toSorted((a, b) => b.messages - a.messages)[0];
  if (fullest === undefined) {
    const text = data ? "This account has no spools." : "Loading…";
    return <p class="card empty">{failure ? sentence(failure.text) : text}</p>;
  }
  const id = chosen || fullest.key;
  return (
    <>
      <label class="card padded">
        Spool for
        <select
          value={id}
          onChange={(event) => visit(messagesHref("spool", event.currentTarget.value, account))}
        >
          {data?.map(({ key, peer }) => (
            <option key={key} value={key}>
              {peer}
            </option>
          ))}
        </select>
      </label>
      <Oldest key={id} id={id} />
    </>
  );
}

function Oldest({ id }: { id: string }): VNode {
  const { data, failure, refresh } = useAnswer("spool", { key: id });
  const hidden = data?.hidden ? ` Your permissions hide ${count(data.hidden)} of the oldest.` : "";
  return (
    <MessageList
      title="Oldest messages"
      note={data ? `The spool holds ${plural(data.messages, "message")}.${hidden}` : ""}
      rows={data?.rows}
      failure={failure}
      empty="There is nothing to show."
      numbered="#"
    >
      <button onClick={refresh}>Refresh</button>
    </MessageList>
  );
}

const WORDS = {
  stream: {
    name: "Stream",
    filter: "Subjects",
    from: "From sequence",
    numbered: "#",
    items: "messages",
  },
  bucket: {
    name: "Bucket",
    filter: "Keys",
    from: "From revision",
    numbered: "revision ",
    items: "keys",
  },
};

interface Selection {
  readonly kind: keyof typeof WORDS;
  readonly name: string;
  readonly filter: string;
  readonly from: string;
}

export function Browse({ kind, chosen, account }: Choice & { kind: Selection["kind"] }): VNode {
  // A user who may not list the streams can still type a name.
  const streams = useAnswer("streams").data ?? [];
  const names =
    kind === "stream" ? streams : streams.flatMap((one) => /^KV_(.+)/.exec(one)?.[1] ?? []);
  const { setting } = useAddress();
  const [filter, from] = [setting("filter"), setting("from")];
  const [name, editName] = useDraft(chosen);
  // The same choice reads the messages again.
  const [round, setRound] = useState(0);
  const submit = submitted((input) => {
    const settings = { filter: input("filter").value.trim(), from: input("from").value.trim() };
    visit(
      name.trim() === "" ? messagesHref(kind) : messagesHref(kind, name.trim(), account),
      settings,
    );
    setRound(round + 1);
  });
  const words = WORDS[kind];
  return (
    <>
      <form class="card padded question" onSubmit={submit}>
        <label>
          {words.name}
          <input list="names" required value={name} onInput={editName} />
        </label>
        <datalist id="names">
          {names.map((one) => (
            <option key={one} value={one} />
          ))}
        </datalist>
        <Field label={`${words.filter} (optional)`} name="filter" placeholder=">" value={filter} />
        <Field
          label={`${words.from} (optional)`}
          name="from"
          pattern="\s*\d{0,15}\s*"
          value={from}
        />
        <button class="primary">Show</button>
      </form>
      {chosen === "" ? (
        <div class="question names">
          {names.map((one) => (
            <button key={one} onClick={() => visit(messagesHref(kind, one, account))}>
              {one}
            </button>
          ))}
        </div>
      ) : (
        <Pages
          key={`${round} ${chosen} ${from} ${filter}`}
          kind={kind}
          name={chosen}
          filter={filter}
          from={from}
        />
      )}
    </>
  );
}

/** A page starts at a sequence, or ends before one. */
type Place = Readonly<Record<"start", string> | Record<"before", string>>;

function Pages({ kind, name, filter, from }: Selection): VNode {
  const { setting } = useAddress();
  const place = { from: setting("start") || from || "0", before: setting("before") || "0" };
  const go = (target: Place): void => adjust({ start: "", before: "", ...target });
  const { data, failure, refresh } = useAnswer(kind, { name, filter, ...place });
  const { first = 0, last = 0, previous = null, next = null, messages = 0 } = data ?? {};
  const button = (label: string, isPossible: boolean, target: Place): VNode => (
    <button aria-disabled={!isPossible} onClick={() => isPossible && go(target)}>
      {label}
    </button>
  );
  const isOnlyPage = previous === null && next === null;
  const note =
    kind === "bucket"
      ? "Current values, in the order of their last change."
      : `${plural(messages, "message")}, from #${first} to #${last}.`;
  return (
    <MessageList
      title={name}
      note={messages > 0 ? note : ""}
      rows={data?.rows}
      failure={failure}
      empty={`There are no matching ${WORDS[kind].items}${isOnlyPage ? "" : " on this page"}.`}
      numbered={WORDS[kind].numbered}
    >
      {button("Older", previous !== null, { before: String(previous) })}
      {button("Newer", next !== null, { start: String(next) })}
      {button("Newest", next !== null, { before: String(Number.MAX_SAFE_INTEGER) })}
      <button onClick={refresh}>Refresh</button>
    </MessageList>
  );
}
