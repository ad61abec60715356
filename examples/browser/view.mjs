// Connects the page's elements to a leaf node.
const element = (id) => document.getElementById(id);
const item = (text) => Object.assign(document.createElement("li"), { textContent: text });
const STATES = { up: "Connected", disabled: "Offline" };

export const isOffline = () => sessionStorage.getItem("offline") === "true";

function render(leaf) {
  const [{ state, lastError }] = leaf.remotes;
  const [spool] = leaf.spools;
  element("line").dataset.state = state;
  element("state").textContent = STATES[state] ?? "Connecting";
  element("problem").textContent = spool.error || (state in STATES ? "" : lastError);
  element("count").textContent = spool.msgs;
  const waiting = spool
    .peek({ count: 100 })
    .map(({ payload }) => new TextDecoder().decode(payload));
  element("waiting").replaceChildren(...waiting.map(item));
}

export function showNotes(leaf, signal) {
  const on = (id, type, listener) => element(id).addEventListener(type, listener, { signal });
  // flush() settles when the notes are stored, or when the storage has failed.
  const show = () => signal.aborted || render(leaf);
  const update = () => void leaf.flush().then(show, show);

  // One part of the page publishes, and another reacts, with or without a hub.
  on("compose", "submit", (event) => {
    event.preventDefault();
    leaf.publish("notes.new", element("text").value);
    element("text").value = "";
  });
  leaf.subscribe("notes.new", update);
  leaf.subscribe("office.filed", (message) => element("filed").prepend(item(message.string())));

  on("ask", "click", async () => {
    try {
      element("answer").value = (await leaf.request("office.status")).string();
    } catch (error) {
      const [link] = leaf.explain("office.status").links;
      element("answer").value = `No answer: ${link.out.reasons[0]?.text ?? error.message}`;
    }
  });

  element("offline").checked = isOffline();
  on("offline", "change", ({ target }) => {
    const [{ id }] = leaf.remotes;
    sessionStorage.setItem("offline", target.checked);
    if (target.checked) leaf.remotes.disable(id);
    else leaf.remotes.enable(id);
    show();
  });

  element("send").disabled = element("ask").disabled = false;
  show();
  const timer = setInterval(update, 500);
  signal.addEventListener("abort", () => {
    clearInterval(timer);
    element("send").disabled = element("ask").disabled = true;
  });
}
