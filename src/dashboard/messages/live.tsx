/** The live view of a subject. */
import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { Failure } from "../api.ts";
import { Field, type Gap, type ListRow, MessageList, submitted } from "./list.tsx";
import { ask } from "./session.ts";

const POLL_INTERVAL = 1000;
const MAX_ROWS = 100;

export function LiveSubject(): VNode {
  const [{ subject, announce, round }, setWatched] = useState({
    subject: "",
    announce: false,
    round: 0,
  });
  const submit = submitted((input) =>
    setWatched({
      subject: input("subject").value.trim(),
      announce: input("announce").checked,
      round: round + 1,
    }),
  );
  return (
    <>
      <section class="card padded stack">
        <form class="question" onSubmit={submit}>
          <Field label="Subject" name="subject" placeholder="orders.>" required />
          <button class="primary">Watch</button>
          <label class="choice">
            <input type="checkbox" name="announce" />
            Also subscribe on other servers
          </label>
        </form>
        <p class="muted">
          You see the messages that pass through this server. If you also subscribe on other
          servers, a spool there that is waiting for a subscriber sends its messages here and no
          longer keeps them.
        </p>
      </section>
      {subject && <Watch key={round} subject={subject} announce={announce} />}
    </>
  );
}

/** Adds a gap before the newest row, or extends the gap that is there. */
function withGap(rows: readonly ListRow[], gap: Gap): readonly ListRow[] {
  const [newest, ...older] = rows;
  return newest && "to" in newest ? [{ ...newest, to: gap.to }, ...older] : [gap, ...rows];
}

function Watch({ subject, announce }: { subject: string; announce: boolean }): VNode {
  const [isPaused, setPaused] = useState(false);
  const [seen, setSeen] = useState<{
    rows?: readonly ListRow[];
    isSampled?: boolean;
    failure?: Failure;
  }>({});
  /** When the last answer arrived. It outlasts a pause. */
  const heardAt = useRef<number | null>(null);
  useEffect(() => {
    if (isPaused) return undefined;
    let timer = 0;
    let isCurrent = true;
    // A pause ends the subscription, and a lost answer takes its messages with it.
    let isUnbroken = false;
    const poll = async (): Promise<void> => {
      const result = document.hidden
        ? null
        : await ask("watch", { subject, announce: `${announce}` });
      if (!isCurrent) return;
      if (result !== null && "failure" in result) {
        isUnbroken = false;
        setSeen((before) => ({ ...before, ...result }));
        // Each further attempt would log another violation.
        if ([400, 403].includes(result.failure.status)) return setPaused(true);
      } else if (result !== null) {
        // The server ends a subscription that nobody has asked for, as while the tab is hidden.
        const [from, to] = [heardAt.current, Date.now()];
        const gap = from !== null && (result.data.isNew || !isUnbroken) && { from, to };
        [heardAt.current, isUnbroken] = [to, true];
        setSeen(({ rows = [], isSampled = false }) => ({
          rows: [...result.data.rows.toReversed(), ...(gap ? withGap(rows, gap) : rows)].slice(
            0,
            MAX_ROWS,
          ),
          isSampled: isSampled || result.data.isSampled,
        }));
      }
      timer = setTimeout(() => void poll(), POLL_INTERVAL);
    };
    void poll();
    return () => {
      isCurrent = false;
      clearTimeout(timer);
      void ask("unwatch");
    };
  }, [isPaused]);
  return (
    <MessageList
      title={subject}
      note={`Newest first.${seen.isSampled ? " The subject is busy, so this is a sample." : ""}`}
      rows={seen.rows}
      failure={seen.failure}
      empty={isPaused ? "Paused." : "Waiting for messages…"}
    >
      <button onClick={() => setPaused(!isPaused)}>{isPaused ? "Resume" : "Pause"}</button>
    </MessageList>
  );
}
