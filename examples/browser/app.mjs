// A page with its own leaf node. Notes wait in a persistent spool until the hub has them.
// Open it in several tabs, and edit this file while it runs.
import { startLeaf } from "frond/browser";
import { isOffline, showNotes } from "./view.mjs";

const hub = await (await fetch("./hub.json")).json();

// Frond calls this before each connection attempt.
async function token() {
  const response = await fetch("./token", { method: "POST" });
  if (!response.ok) throw new Error(`HTTP ${response.status}`);
  return response.text();
}

// Starts the app and returns its cleanup. In React, this is `useEffect(mount, [])`.
function mount() {
  const mounted = new AbortController();
  const starting = startLeaf({
    remotes: [{ ...hub, token, disabled: isOffline(), spool: { subjects: "notes.>" } }],
  });
  starting.then(
    (leaf) => mounted.signal.aborted || showNotes(leaf, mounted.signal),
    (error) => (document.getElementById("problem").textContent = error.message),
  );
  return () => {
    mounted.abort();
    starting.then(
      (leaf) => leaf.stop(),
      () => {},
    );
  };
}

// React's strict mode mounts and unmounts once more in development, and so does this line.
if (import.meta.env.DEV) mount()();
const unmount = mount();

if (import.meta.hot) {
  import.meta.hot.accept();
  import.meta.hot.dispose(unmount);
}
