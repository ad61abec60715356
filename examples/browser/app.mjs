// A page with its own leaf node. Notes wait in a persistent spool until the hub has them.
import { startLeaf } from "frond/browser";

const element = (id) => document.getElementById(id);
const STATES = { up: "Connected", disabled: "Offline" };

// Everyone who can open the page can read this login, so the hub must restrict it.
const login = await (await fetch("./login.json")).json();
element("offline").checked = sessionStorage.getItem("offline") === "true";

const start = (store) =>
  startLeaf({
    remotes: [
      { ...login, disabled: element("offline").checked, spool: { subjects: "notes.>", store } },
    ],
  });

// Only one tab can open a persistent spool. Others keep their notes in memory.
let storageProblem = "";
const leaf = await start("file").catch((error) => {
  if (error.code !== "STORE_FAILED") throw error;
  storageProblem = `A reload loses the notes that wait in this tab. ${error.message}`;
  return start("memory");
});
const [{ id }] = leaf.remotes;

function item(text) {
  return Object.assign(document.createElement("li"), { textContent: text });
}

function render() {
  const { state, lastError } = leaf.remotes.get(id);
  const [spool] = leaf.spools;
  element("line").dataset.state = state;
  element("state").textContent = STATES[state] ?? "Connecting";
  element("problem").textContent =
    spool.error || storageProblem || (state in STATES ? "" : lastError);
  element("count").textContent = spool.msgs;
  const waiting = spool
    .peek({ count: 100 })
    .map(({ payload }) => new TextDecoder().decode(payload));
  element("waiting").replaceChildren(...waiting.map(item));
}

// One part of the page publishes...
element("compose").addEventListener("submit", (event) => {
  event.preventDefault();
  leaf.publish("notes.new", element("text").value);
  element("text").value = "";
});

// ...and another reacts, with or without a hub. flush() settles when the note is stored,
// or when the storage has failed; `render` shows that too.
leaf.subscribe("notes.new", () => void leaf.flush().then(render, render));

leaf.subscribe("office.filed", (message) => element("filed").prepend(item(message.string())));

element("ask").addEventListener("click", async () => {
  try {
    element("answer").value = (await leaf.request("office.status")).string();
  } catch (error) {
    const [link] = leaf.explain("office.status").links;
    element("answer").value = `No answer: ${link.out.reasons[0]?.text ?? error.message}`;
  }
});

element("offline").addEventListener("change", ({ target }) => {
  sessionStorage.setItem("offline", target.checked);
  if (target.checked) leaf.remotes.disable(id);
  else leaf.remotes.enable(id);
  render();
});

element("send").disabled = element("ask").disabled = false;
render();
setInterval(render, 500);
for await (const event of leaf.events()) if (event.type.startsWith("link.")) render();
