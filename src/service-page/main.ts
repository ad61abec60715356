/** The script of the account service's page. `src/service/http/page.ts` has the markup. */
import { decimalBytes } from "../core/bytes/size.ts";
import {
  type Account,
  OPERATOR_URL,
  operatorName,
  type Plan,
  type Plans,
  request,
  type Service,
  type Usage,
} from "./api.ts";
import { byId, facts, make, paragraph, showCopyable } from "./elements.ts";

const COMMANDS = {
  operator: `nsc add operator -u ${OPERATOR_URL}`,
  account: "nsc add account my-account",
  user: "nsc add user --account my-account my-user",
  edit: "frond plan edit --account my-account",
};

const STATES: Readonly<Record<string, string>> = {
  suspended: "suspended by the operator",
  blocked: "closed until the month ends",
};

const capitalised = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

function limit(value: number, show: (value: number) => string = String): string {
  if (value < 0) return "unlimited";
  return value === 0 ? "none" : show(value);
}

function say(text: string, className = ""): void {
  Object.assign(byId("message"), { textContent: capitalised(text), className });
  if (text !== "") byId("message").scrollIntoView({ block: "nearest" });
}

const sayError = (error: unknown): void => say((error as Error).message, "bad");

/** Runs a button's work with the button disabled, and shows its error. */
async function attempt(button: HTMLElement | null, work: () => Promise<void>): Promise<void> {
  button?.toggleAttribute("disabled", true);
  say("");
  try {
    await work().finally(() => button?.toggleAttribute("disabled", false));
  } catch (error) {
    sayError(error);
    // Return the focus to the button for keyboard users.
    button?.focus({ preventScroll: true });
  }
}

function onSubmit(id: string, work: () => Promise<void>): void {
  byId(id).addEventListener("submit", (event) => {
    event.preventDefault();
    void attempt(event.submitter, work);
  });
}

/** The lower of the plan's limit and the servers' limit applies. */
function largestMessage(ofPlan: number, ofServers: number | null): string {
  if (ofPlan >= 0) return limit(Math.min(ofPlan, ofServers ?? ofPlan), decimalBytes);
  return ofServers === null ? "the servers' limit" : decimalBytes(ofServers);
}

function storageRows({
  disk_storage: disk,
  mem_storage: memory,
  streams,
}: Plan["limits"]): [string, string][] {
  const rows: [string, string][] = [];
  if (disk !== 0 || memory === 0) rows.push(["Disk for streams", limit(disk, decimalBytes)]);
  if (memory !== 0) rows.push(["Memory for streams", limit(memory, decimalBytes)]);
  if (streams > 0 && (disk !== 0 || memory !== 0)) rows.push(["Streams", String(streams)]);
  return rows;
}

function planItem({ name, price, limits, ...plan }: Plan, maxPayload: number | null): HTMLElement {
  const allowed = facts([
    ["Connections", limit(limits.conn)],
    ["Leaf nodes", limit(limits.leaf)],
    ["Subscriptions", limit(limits.subs)],
    ["Data a month", limit(limits.data, decimalBytes)],
    ["Largest message", largestMessage(limits.payload, maxPayload)],
    ...storageRows(limits),
  ]);
  const item = make("li", make("h3", name), paragraph("price", price), allowed);
  const notes = [];
  if (plan.default) notes.push("New accounts start here.");
  if (plan.email === "required") notes.push("Needs a verified e-mail address.");
  if (notes.length > 0) item.append(paragraph("note", notes.join(" ")));
  return item;
}

async function showPlans(): Promise<void> {
  const { plans, max_payload } = await request<Plans>("plans");
  byId("plans").replaceChildren(...plans.map((plan) => planItem(plan, max_payload)));
}

async function showOperatorName(): Promise<string> {
  const name = await operatorName();
  byId("name").textContent = name;
  document.title = `${name}: accounts and plans`;
  return name;
}

const leafConf = (url: string, operator: string): string => `listen: "127.0.0.1:4111"
leafnodes {
  remotes = [ {
    url: ${JSON.stringify(url)}
    credentials: ${JSON.stringify(`~/.local/share/nats/nsc/keys/creds/${operator}/my-account/my-user.creds`)}
  } ]
}`;

async function showService(operator: Promise<string>): Promise<void> {
  const service = await request<Service>("service");
  byId("install-hint").textContent = service.install_hint;
  byId("client-part").hidden = !service.client_url;
  byId("leaf-part").hidden = !service.leaf_url;
  byId("connect").hidden = !service.client_url && !service.leaf_url;
  showCopyable(byId("client-url"), service.client_url);
  showCopyable(byId("leaf-url"), service.leaf_url);
  showCopyable(byId("leaf-conf"), leafConf(service.leaf_url, await operator));
}

function showAccount({ pending, reason, ...account }: Account, usage: Usage): void {
  const ofLimit = usage.limit < 0 ? "" : ` of ${decimalBytes(usage.limit)}`;
  const rows: [string, string][] = [
    ["Plan", account.plan],
    ["State", STATES[account.state] ?? account.state],
    ["Connections now", String(usage.connections)],
    ["Leaf nodes now", String(usage.leafnodes)],
    [`Messages in ${usage.month}`, usage.messages.toLocaleString("en")],
    [`Data in ${usage.month}`, decimalBytes(usage.bytes) + ofLimit],
  ];
  if (pending)
    rows.splice(1, 0, ["Next plan", `${pending.plan}, once ${pending.email} is confirmed`]);
  const place = byId("account");
  place.replaceChildren(make("h3", account.name || account.account));
  if (reason) {
    const sentence = capitalised(reason).replace(/[^.!?]$/, "$&.");
    const effect =
      'Servers refuse its connections with "maximum account active connections exceeded".';
    place.append(paragraph("reason", `${sentence} ${effect}`));
  }
  place.append(facts(rows));
  if (usage.limit > 0) {
    const bar = Object.assign(make("progress"), { max: usage.limit, value: usage.bytes });
    bar.setAttribute("aria-label", "Data used this month");
    place.append(bar);
  }
  place.hidden = false;
  place.focus();
}

/** The first form fetches two challenges for an account. The second takes their signatures. */
function offerLogin(): void {
  const proofs = byId("proof") as HTMLTextAreaElement;
  let account = "";
  /** A signature works only once, so its answer is kept for a second try with the other one. */
  let answered: { show?: Account; usage?: Usage } = {};
  onSubmit("ask", async () => {
    byId("account").hidden = true;
    answered = {};
    account = (byId("id") as HTMLInputElement).value.trim();
    const answers = await Promise.all(
      ["show", "usage"].map((action) =>
        request<{ challenge: string }>("challenges", { body: { account, action } }),
      ),
    );
    const challenges = answers.map(({ challenge }) => challenge).join(" ");
    showCopyable(byId("sign"), `frond plan sign --account ${account} ${challenges}`);
    byId("prove").hidden = false;
    proofs.value = "";
    proofs.focus();
  });
  onSubmit("prove", async () => {
    const words = proofs.value.split(/\s+/);
    const [show, usage] = ["show", "usage"].map((action) =>
      words.find((word) => word.split(".")[1] === action),
    );
    if (show === undefined || usage === undefined) {
      const missing = show === usage ? "both are" : `the ${show ? "second" : "first"} is`;
      throw new Error(
        `the command prints two signatures, and ${missing} missing. Paste all of its output`,
      );
    }
    const path = `accounts/${encodeURIComponent(account)}`;
    answered.show ??= await request<Account>(path, { proof: show });
    answered.usage ??= await request<Usage>(`${path}/usage`, { proof: usage });
    showAccount(answered.show, answered.usage);
    byId("prove").hidden = true;
  });
}

function offerConfirmation(): void {
  const token: unknown = new URLSearchParams(location.search).get("token") ?? history.state;
  // Others could read the secret in the address bar. A reload finds it in the history's state.
  history.replaceState(token, "", location.pathname);
  byId("home").hidden = byId("lead").hidden = true;
  byId("verify").hidden = byId("back").hidden = false;
  const confirm = async (): Promise<void> => {
    const outcome = await request<Account>("verify", { body: { token } }).then(
      ({ name, account, plan }) => `The plan of ${name || account} is now ${plan}`,
      (error: unknown) => {
        if ((error as Error).cause !== "CONFIRMED") throw error;
        return (error as Error).message;
      },
    );
    byId("verify").hidden = true;
    say(`${outcome}. Run nsc pull to get its limits.`);
  };
  byId("confirm").addEventListener("click", () => void attempt(byId("confirm"), confirm));
}

const operator = showOperatorName().catch(() => "OPERATOR");
if (location.pathname.endsWith("/verify")) {
  offerConfirmation();
} else {
  for (const [name, command] of Object.entries(COMMANDS))
    showCopyable(byId(`${name}-command`), command);
  offerLogin();
  Promise.all([showPlans(), showService(operator)]).catch(sayError);
}
