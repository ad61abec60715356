/** `frond plan`: lists a service's plans, and shows or changes an account's plan and usage. */
import { readFileSync } from "node:fs";
import type { Command } from "commander";
import { type KeyPair, findSeed, isKeyId, keyPairOf, principalOf } from "../../../../auth/index.ts";
import { decimalBytes, printable } from "../../../../core/index.ts";
import { describePlan, type Plan } from "../../../../service/plans/plan.ts";
import { CliError } from "../../errors.ts";
import { readGlobals } from "../../globals.ts";
import { crypto, type Entry, NscStore } from "../../client/nsc-store.ts";
import { commas, outLine, renderColumns, renderTable, toJson } from "../../text/output.ts";
import {
  ServiceClient,
  signChallenge,
  type AccountKey,
} from "../../client/account-service-client.ts";

interface PlanFlags {
  readonly service?: string;
  readonly account?: string;
  readonly operator?: string;
  readonly key?: string;
  readonly json?: boolean;
}

interface EditFlags extends PlanFlags {
  readonly plan?: string;
  readonly email?: string;
  readonly yes?: boolean;
}

export interface ShownAccount {
  readonly account: string;
  readonly name: string;
  readonly plan: string;
  readonly state?: string;
  /** Why servers refuse the account. */
  readonly reason?: string;
  readonly limits: Plan["limits"];
  readonly pending?: { readonly plan: string; readonly email: string };
}

interface ShownUsage {
  readonly month: string;
  readonly connections: number;
  readonly leafnodes: number;
  readonly messages: number;
  readonly bytes: number;
  readonly limit: number;
}

export function addPlan(program: Command): void {
  const plan = program
    .command("plan")
    .description("List an account service's plans, and show or change an account's plan");
  const list = common(plan.command("list").aliases(["ls"]).description("Show the plans"));
  list.action(async () => {
    const flags = list.opts<PlanFlags>();
    const plans = await plansOf(clientOf(list, flags, null));
    if (flags.json === true) return outLine(toJson(plans));
    outLine(plansTable(plans));
  });
  const show = ofAccount(plan.command("show").description("Show the plan of an account"));
  show.action(async () => {
    const flags = show.opts<PlanFlags>();
    const { client, key } = parties(show, flags);
    const path = `/api/v1/accounts/${key.key}`;
    const { body } = await client.prove(key, "show", "GET", path);
    if (flags.json === true) return outLine(toJson(body));
    outLine(accountText(body as unknown as ShownAccount));
  });
  const usage = ofAccount(
    plan.command("usage").description("Show what an account used this month"),
  );
  usage.action(async () => {
    const flags = usage.opts<PlanFlags>();
    const { client, key } = parties(usage, flags);
    const path = `/api/v1/accounts/${key.key}/usage`;
    const { body } = await client.prove(key, "usage", "GET", path);
    if (flags.json === true) return outLine(toJson(body));
    outLine(usageText(body as unknown as ShownUsage));
  });
  addEdit(plan);
  const sign = ofAccount(
    plan.command("sign").description("Sign challenges from the service's web page"),
  ).argument("<challenge...>", "The challenges that the page shows");
  sign.action((challenges: string[]) => {
    const { key } = accountOf(sign.opts<PlanFlags>());
    // The service's page expects one signature per line.
    for (const challenge of challenges) outLine(signChallenge(key, challenge));
  });
}

function addEdit(plan: Command): void {
  const edit = ofAccount(plan.command("edit").description("Choose another plan for an account"))
    .option("--plan <name>", "The new plan (prompted for on a terminal)")
    .option("--email <address>", "E-mail address for verification and usage warnings")
    .option("--yes", "Do not ask for confirmation");
  edit.action(async () => {
    const flags = edit.opts<EditFlags>();
    const { client, key } = parties(edit, flags);
    const choice = await choose(client, key, flags);
    if (choice === null) return outLine("nothing was changed");
    const path = `/api/v1/accounts/${key.key}/plan`;
    const { status, body } = await client.prove(key, "edit", "PUT", path, choice);
    const account = body as unknown as ShownAccount;
    if (status === 202) {
      outLine(`verification mail sent to ${choice.email}`);
      outLine(`follow its link to get the plan ${choice.plan}, then run: nsc pull`);
      return;
    }
    outLine(`the plan of ${account.name || account.account} is now ${account.plan}`);
    outLine("run nsc pull to get the new limits");
  });
}

export interface Choice {
  readonly plan: string;
  readonly email: string;
}

/** Takes the choice from the flags, or prompts on a terminal. Returns null if the user cancels. */
async function choose(
  client: ServiceClient,
  key: AccountKey,
  flags: EditFlags,
): Promise<Choice | null> {
  const { plan, email = "", yes = false } = flags;
  const terminal = process.stdin.isTTY && process.stdout.isTTY;
  if (!terminal || (plan !== undefined && yes)) {
    if (plan === undefined) throw new CliError("without a terminal, edit needs --plan");
    return { plan, email };
  }
  // Imported lazily, because only interactive use needs the prompts.
  const { askForPlan } = await import("./plan-prompts.ts");
  const path = `/api/v1/accounts/${key.key}`;
  const { body } = await client.prove(key, "show", "GET", path);
  return askForPlan(await plansOf(client), body as unknown as ShownAccount, { plan, email });
}

function common(command: Command): Command {
  return command
    .option("--service <url>", "The account service (default: that of the operator in nsc's store)")
    .option("--operator <name>", "The operator in nsc's store")
    .option("-j, --json", "Print the result as JSON");
}

function ofAccount(command: Command): Command {
  return common(command)
    .option("--account <name>", "Name or public key (default: the one that nsc has selected)")
    .option("--key <file>", "The account's seed (default: from nsc's keys)");
}

interface Parties {
  readonly client: ServiceClient;
  readonly key: AccountKey;
}

/** The account's key and the service's client, from the flags or else from nsc's store. */
function parties(command: Command, flags: PlanFlags): Parties {
  const { operator, key } = accountOf(flags);
  return { client: clientOf(command, flags, operator), key };
}

function accountOf(flags: PlanFlags): {
  readonly operator: Entry | null;
  readonly key: AccountKey;
} {
  const given = flags.key === undefined ? null : seedFrom(flags.key);
  const named = flags.account !== undefined && isKeyId(flags.account) ? flags.account : null;
  if (given !== null && (named === given.key || (flags.service !== undefined && named === null)))
    return { operator: null, key: given };
  const store = new NscStore();
  const { operator, account } = findAccount(store, flags, given?.key);
  const key = account?.token.subject ?? flags.account ?? given?.key ?? "";
  const principal = account === null ? key : principalOf(account.token);
  const pair = given ?? store.keyPair(principal);
  if (pair === null) {
    throw new CliError(`the key of ${flags.account ?? key} is not in nsc's keys: use --key`);
  }
  if (pair.key !== principal) throw new CliError("--key belongs to another account");
  return { operator, key: { key, seed: pair.seed } };
}

function findAccount(
  store: NscStore,
  { operator, account }: PlanFlags,
  key: string | undefined,
): { operator: Entry | null; account: Entry | null } {
  const wanted = account ?? key;
  if (wanted === undefined) {
    const selected = store.operator(operator);
    return { operator: selected, account: store.account(selected.name) };
  }
  const operators =
    operator === undefined ? store.operatorNames() : [store.operator(operator).name];
  const found = operators.flatMap((name) => {
    const entry = store.findAccount(name, wanted);
    return entry === null ? [] : [{ operator: store.operator(name), account: entry }];
  });
  const [first, ...others] = found;
  if (others.length > 0 && operator === undefined) {
    const selected = found.find((each) => each.operator.name === store.selectedOperator);
    if (selected !== undefined) return selected;
    throw new CliError(`several operators have an account ${wanted}: use --operator`);
  }
  if (first !== undefined) return first;
  if (isKeyId(wanted, "account")) return { operator: null, account: null };
  throw new CliError(`unknown account ${wanted}`);
}

/** Reads an account seed from a file. It is never an argument, which other users could see. */
function seedFrom(file: string): KeyPair {
  const text = readFileSync(file, "utf8");
  const pair = keyPairOf(crypto, findSeed(text) ?? "");
  if (pair !== null && isKeyId(pair.key, "account")) return pair;
  throw new CliError(`${file} does not contain an account seed`);
}

function clientOf(command: Command, flags: PlanFlags, operator: Entry | null): ServiceClient {
  const { tlsca } = readGlobals(command);
  const authority = tlsca === undefined ? undefined : readFileSync(tlsca, "utf8");
  if (flags.service !== undefined) return new ServiceClient(flags.service, authority);
  const from = operator ?? new NscStore().operator(flags.operator);
  const url = from.token.nats["account_server_url"];
  if (typeof url === "string" && url !== "") return new ServiceClient(url, authority);
  throw new CliError(`the operator ${from.name} names no account service: use --service`);
}

async function plansOf(client: ServiceClient): Promise<readonly Plan[]> {
  const { body } = await client.ask("GET", "/api/v1/plans");
  return (body as { plans?: readonly Plan[] }).plans ?? [];
}

function plansTable(plans: readonly Plan[]): string {
  const rows = plans.map((plan) => [
    plan.default ? `${plan.name} (default)` : plan.name,
    plan.price,
    describePlan(plan),
    plan.email === "required" ? "verified address" : "",
  ]);
  return renderTable({ title: "Plans", headings: ["Name", "Price", "Allows", "Needs"], rows });
}

function accountText(shown: ShownAccount): string {
  const { account, name, plan, state, reason, limits, pending } = shown;
  const rows: [string, string][] = [
    ["Account", account],
    ["Plan", plan],
    ["State", state ?? "active"],
    ["Allows", describePlan({ limits })],
  ];
  if (reason !== undefined) {
    rows.push(["Reason", printable(reason)]);
    rows.push(["Clients see", '"maximum account active connections exceeded"']);
  }
  if (pending !== undefined) {
    rows.push(["Waiting", `${pending.plan}, until ${pending.email} is confirmed`]);
  }
  return `Account "${name}"\n\n${renderColumns(rows)}`;
}

function usageText({ month, connections, leafnodes, messages, bytes, limit }: ShownUsage): string {
  const of = limit < 0 ? "" : ` of ${decimalBytes(limit)}`;
  const percent = limit > 0 ? ` (${commas((bytes / limit) * 100, 1)} %)` : "";
  return `Usage in ${month}\n\n${renderColumns([
    ["Connections", commas(connections)],
    ["Leaf nodes", commas(leafnodes)],
    ["Messages", commas(messages)],
    ["Data", `${decimalBytes(bytes)}${of}${percent}`],
  ])}`;
}
