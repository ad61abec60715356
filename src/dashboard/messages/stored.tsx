/** The views of stored messages: a spool's oldest ones, a stream's, and a bucket's keys. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { count, plural, sentence } from "../format.ts";
import { Field, MessageList, submitted } from "./list.tsx";
import { useAnswer } from "./session.ts";

export function Spools({ chosen }: { chosen: string }): VNode {
  const { data, failure } = useAnswer("spools");
  const [picked, pick] = useState(chosen);
  const fullest = data?.toSorted((a, b) => b.messages - a.messages)[0];
  if (fullest === undefined) {
    const text = data ? "This account has no spools." : "Loading…";
    return <p class="card empty">{failure ? sentence(failure.text) : text}</p>;
  }
  const id = picked || fullest.key;
  return (
    <>
      <label class="card padded">
        Spool for
        <select value={id} onChange={(event) => pick(event.currentTarget.value)}>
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
  readonly from: number;
}

export function Browse({ kind, chosen }: { kind: Selection["kind"]; chosen: string }): VNode {
  // A user who may not list the streams can still type a name.
  const streams = useAnswer("streams").data ?? [];
  const names =
    kind === "stream" ? streams : streams.flatMap((one) => /^KV_(.+)/.exec(one)?.[1] ?? []);
  const [selection, select] = useState({ name: chosen, filter: "", from: 0, round: 0 });
  const [name, setName] = useState(chosen);
  const round = selection.round + 1;
  const submit = submitted((input) =>
    select({
      name: name.trim(),
      filter: input("filter").value.trim(),
      from: Number(input("from").value),
      round,
    }),
  );
  const open = (one: string): void => {
    setName(one);
    select({ name: one, filter: "", from: 0, round });
  };
  const words = WORDS[kind];
  return (
    <>
      <form class="card padded question" onSubmit={submit}>
        <label>
          {words.name}
          <input
            list="names"
            required
            value={name}
            onInput={(event) => setName(event.currentTarget.value)}
          />
        </label>
        <datalist id="names">
          {names.map((one) => (
            <option key={one} value={one} />
          ))}
        </datalist>
        <Field label={`${words.filter} (optional)`} name="filter" placeholder=">" />
        <Field label={`${words.from} (optional)`} name="from" pattern="\d{1,15}" />
        <button class="primary">Show</button>
      </form>
      {selection.name === "" ? (
        <div class="question names">
          {names.map((one) => (
            <button key={one} onClick={() => open(one)}>
              {one}
            </button>
          ))}
        </div>
      ) : (
        <Pages key={selection.round} kind={kind} {...selection} />
      )}
    </>
  );
}

/** A page starts at a sequence, or ends before one. */
type Place = Readonly<Record<"from", string> | Record<"before", string>>;

function Pages({ kind, name, filter, from }: Selection): VNode {
  const [place, go] = useState<Place>({ from: String(from) });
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
      {button("Newer", next !== null, { from: String(next) })}
      {button("Newest", next !== null, { before: String(Number.MAX_SAFE_INTEGER) })}
      <button onClick={refresh}>Refresh</button>
    </MessageList>
  );
}
