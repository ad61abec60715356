/** The live view of a subject. */
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { MessageViews } from "../../monitoring/dashboard/message-views.ts";
import type { Failure } from "../api.ts";
import { clockTime } from "../format.ts";
import { Field, MessageList, submitted } from "./list.tsx";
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

function Watch({ subject, announce }: { subject: string; announce: boolean }): VNode {
  const [isPaused, setPaused] = useState(false);
  const [seen, setSeen] = useState<
    Partial<MessageViews["watch"]> & { failure?: Failure; gapAt?: number }
  >({});
  useEffect(() => {
    if (isPaused) return undefined;
    let timer = 0;
    let isCurrent = true;
    let hasBegun = false;
    const poll = async (): Promise<void> => {
      const result = document.hidden
        ? null
        : await ask("watch", { subject, announce: `${announce}` });
      if (!isCurrent) return;
      if (result !== null && "failure" in result) {
        setSeen((before) => ({ ...before, ...result }));
        // Each further attempt would log another violation.
        if ([400, 403].includes(result.failure.status)) return setPaused(true);
      } else if (result !== null) {
        // The server ends a subscription that nobody has asked for, as while the tab is hidden.
        const isGap = hasBegun && result.data.isNew;
        hasBegun = true;
        setSeen(({ rows = [], isSampled = false, gapAt = 0 }) => ({
          gapAt: isGap ? Date.now() : gapAt,
          rows: [...result.data.rows.toReversed(), ...rows].slice(0, MAX_ROWS),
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
      note={[
        "Newest first.",
        seen.isSampled && "The subject is busy, so this is a sample.",
        seen.gapAt &&
          `The view was interrupted until ${clockTime(seen.gapAt)}, so messages may be missing.`,
      ]
        .filter(Boolean)
        .join(" ")}
      rows={seen.rows}
      failure={seen.failure}
      empty={isPaused ? "Paused." : "Waiting for messages…"}
    >
      <button onClick={() => setPaused(!isPaused)}>{isPaused ? "Resume" : "Pause"}</button>
    </MessageList>
  );
}
