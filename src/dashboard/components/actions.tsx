/** The buttons that disable, enable and reconnect a remote, and their confirmation dialog. */
import type { VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { LinkRow } from "../../monitoring/dashboard/views.ts";
import { act, type Action } from "../api.ts";
import { sentence } from "../format.ts";

const TEXTS: Readonly<Record<Action, { readonly verb: string; readonly effect: string }>> = {
  disable: { verb: "Disable", effect: "The link closes, and stays closed until it is enabled." },
  enable: { verb: "Enable", effect: "The server starts connecting to this remote." },
  reconnect: {
    verb: "Reconnect",
    effect: "The server closes the link and connects again at once.",
  },
};

/** The token that the server last accepted. It is never stored, so a page load forgets it. */
let acceptedToken = "";

export function Actions({ link, remoteId }: { link: LinkRow; remoteId: number }): VNode {
  const [chosen, choose] = useState<Action | null>(null);
  const toggle = link.level === "off" ? "enable" : "disable";
  return (
    <div class="actions">
      {toggle === "disable" && <button onClick={() => choose("reconnect")}>Reconnect</button>}
      <button onClick={() => choose(toggle)}>{TEXTS[toggle].verb}</button>
      {chosen && (
        <Confirmation
          name={link.name}
          remoteId={remoteId}
          action={chosen}
          done={() => choose(null)}
        />
      )}
    </div>
  );
}

interface ConfirmationProps {
  readonly name: string;
  readonly remoteId: number;
  readonly action: Action;
  readonly done: () => void;
}

function Confirmation({ name, remoteId, action, done }: ConfirmationProps): VNode {
  const dialog = useRef<HTMLDialogElement>(null);
  const [token, setToken] = useState(acceptedToken);
  const [error, setError] = useState("");
  // A double click submits twice before the page renders again.
  const isSent = useRef(false);
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    if (isSent.current) return;
    isSent.current = true;
    const failure = await act(remoteId, action, token);
    isSent.current = failure === null;
    if (failure !== null) return setError(sentence(failure.text));
    acceptedToken = token;
    dialog.current?.close();
  };
  const { verb, effect } = TEXTS[action];
  return (
    <dialog ref={dialog} onClose={done} aria-labelledby="confirmation">
      <form class="stack" onSubmit={(event) => void submit(event)}>
        <h2 id="confirmation">
          {verb} {name}?
        </h2>
        <p>{effect}</p>
        <label>
          Token
          <input
            type="password"
            required
            value={token}
            onInput={(event) => setToken(event.currentTarget.value)}
          />
        </label>
        <p role="alert" class="state down">
          {error}
        </p>
        <div class="actions">
          <button type="button" onClick={() => dialog.current?.close()}>
            Cancel
          </button>
          <button class="primary">{verb}</button>
        </div>
      </form>
    </dialog>
  );
}
