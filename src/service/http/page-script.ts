/** The script of the service's web page: plain JavaScript that talks only to this service. */
export const SCRIPT = String.raw`
"use strict";
const $ = (id) => document.getElementById(id);
const make = (tag, text, ...children) => {
  const element = document.createElement(tag);
  if (text) element.textContent = text;
  element.append(...children);
  return element;
};
const capitalised = (text) => text.charAt(0).toUpperCase() + text.slice(1);
const say = (text, bad = false) => {
  $("message").textContent = capitalised(text);
  $("message").className = bad ? "bad" : "";
};
const ask = async (method, path, body, proof) => {
  const headers = { ...(body && { "content-type": "application/json" }), ...(proof && { authorization: "Nkey " + proof }) };
  const answer = await fetch(path, { method, headers, body: body && JSON.stringify(body) });
  const json = await answer.json();
  if (!answer.ok) throw new Error(json.error.message);
  return json;
};
const attempt = async (button, work) => {
  button.disabled = true;
  say("");
  let failed = false;
  try { await work(); } catch (error) { say(error.message, true); failed = true; }
  button.disabled = false;
  // Return the focus to the button for keyboard users.
  if (failed) button.focus();
};
const command = (place, text) => {
  const copy = make("button", "Copy");
  copy.type = "button";
  copy.setAttribute("aria-label", "Copy: " + text);
  copy.onclick = async () => {
    try { await navigator.clipboard.writeText(text); copy.textContent = "Copied"; }
    catch { getSelection().selectAllChildren(place.firstChild); }
    setTimeout(() => { copy.textContent = "Copy"; }, 2000);
  };
  place.replaceChildren(make("span", text), copy);
};
const bytes = (count) => {
  const units = ["B", "kB", "MB", "GB", "TB"];
  let unit = 0;
  while (count >= 1000 && unit < 4) { count /= 1000; unit++; }
  return Number(count.toFixed(1)) + " " + units[unit];
};
const amount = (value, show = String) => value < 0 ? "unlimited" : value === 0 ? "none" : show(value);
const facts = (rows) => make("dl", "", ...rows.flatMap(([name, value]) => [make("dt", name), make("dd", value)]));
const allows = (limits) => facts([
  ["Connections", amount(limits.conn)], ["Leaf nodes", amount(limits.leaf)],
  ["Data a month", amount(limits.data, bytes)], ["Largest message", amount(limits.payload, bytes)],
]);
const showPlans = async () => {
  const { plans } = await ask("GET", "api/v1/plans");
  $("plans").replaceChildren(...plans.map((plan) => {
    const item = make("li", "", make("h3", plan.name), make("p", plan.price), allows(plan.limits));
    item.children[1].className = "price";
    const notes = [plan.default && "New accounts start here.", plan.email === "required" && "Needs a verified e-mail address."];
    const note = make("p", notes.filter(Boolean).join(" "));
    note.className = "note";
    if (note.textContent) item.append(note);
    return item;
  }));
};
const showName = async (base) => {
  const jwt = await (await fetch(base + "/operator")).text();
  const part = jwt.split(".")[1].replaceAll("-", "+").replaceAll("_", "/");
  const { name } = JSON.parse(new TextDecoder().decode(Uint8Array.from(atob(part), (c) => c.charCodeAt(0))));
  $("name").textContent = name;
  document.title = name + ": accounts and plans";
  return name;
};
const leafConf = (url, operator) => [
  'listen: "127.0.0.1:4111"',
  "leafnodes {",
  "  remotes = [ {",
  "    url: " + JSON.stringify(url),
  "    credentials: " + JSON.stringify("~/.local/share/nats/nsc/keys/creds/" + operator + "/my-account/my-user.creds"),
  "  } ]",
  "}",
].join("\n");
const showService = async (operator) => {
  const { client_url, leaf_url, install_hint } = await ask("GET", "api/v1/service");
  $("install-hint").textContent = install_hint;
  $("client-part").hidden = !client_url;
  $("leaf-part").hidden = !leaf_url;
  $("connect").hidden = !client_url && !leaf_url;
  command($("client-url"), client_url);
  command($("leaf-url"), leaf_url);
  command($("leaf-conf"), leafConf(leaf_url, await operator));
};
const STATES = { active: "active", suspended: "suspended by the operator", blocked: "closed until the month ends" };
const showAccount = (account, usage) => {
  const rows = [
    ["Plan", account.plan], ["State", STATES[account.state]], ["Connections now", String(usage.connections)], ["Leaf nodes now", String(usage.leafnodes)],
    ["Messages in " + usage.month, usage.messages.toLocaleString("en")],
    ["Data in " + usage.month, bytes(usage.bytes) + (usage.limit < 0 ? "" : " of " + bytes(usage.limit))],
  ];
  if (account.pending) rows.splice(1, 0, ["Next plan", account.pending.plan + ", once " + account.pending.email + " is confirmed"]);
  $("account").replaceChildren(make("h3", account.name || account.account), facts(rows));
  if (account.reason) {
    const reason = make("p", capitalised(account.reason).replace(/[^.!?]$/, "$&.") + ' Servers refuse its connections with "maximum account active connections exceeded".');
    reason.className = "reason";
    $("account").firstChild.after(reason);
  }
  if (usage.limit > 0) {
    const bar = make("progress");
    bar.max = usage.limit;
    bar.value = usage.bytes;
    bar.setAttribute("aria-label", "Data used this month");
    $("account").append(bar);
  }
  $("account").hidden = false;
  $("account").focus();
};

let id = "";
$("ask").onsubmit = (event) => {
  event.preventDefault();
  void attempt(event.submitter, async () => {
    id = $("id").value.trim();
    const made = await Promise.all(["show", "usage"].map((action) => ask("POST", "api/v1/challenges", { account: id, action })));
    command($("sign"), "frond plan sign --account " + id + " " + made.map((each) => each.challenge).join(" "));
    $("prove").hidden = false;
    $("proof").value = "";
    $("proof").focus();
  });
};
$("prove").onsubmit = (event) => {
  event.preventDefault();
  void attempt(event.submitter, async () => {
    const [show, usage] = $("proof").value.trim().split(/\s+/);
    const path = "api/v1/accounts/" + encodeURIComponent(id);
    const account = await ask("GET", path, null, show);
    showAccount(account, await ask("GET", path + "/usage", null, usage || "none"));
    $("prove").hidden = true;
  });
};

const token = new URLSearchParams(location.search).get("token");
const base = new URL("jwt/v1", location.href).href;
const operator = showName(base).catch(() => "OPERATOR");
if (location.pathname.endsWith("/verify")) {
  // Remove the secret from the address bar, where others could read it.
  history.replaceState(null, "", location.pathname);
  $("home").hidden = $("lead").hidden = true;
  $("verify").hidden = false;
  $("confirm").onclick = () => attempt($("confirm"), async () => {
    const { name, account, plan } = await ask("POST", "api/v1/verify", { token });
    $("verify").hidden = true;
    say("The plan of " + (name || account) + " is now " + plan + ". Run nsc pull to get its limits.");
  });
} else {
  const commands = {
    operator: "nsc add operator -u " + base + "/operator",
    account: "nsc add account my-account",
    user: "nsc add user --account my-account my-user",
    edit: "frond plan edit --account my-account",
  };
  for (const place of document.querySelectorAll("[data-command]")) command(place, commands[place.dataset.command]);
  Promise.all([showPlans(), showService(operator)]).catch((error) => say(error.message, true));
}
`;
