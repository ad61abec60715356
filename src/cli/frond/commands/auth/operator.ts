/** `frond auth operator`: adds, edits, lists and removes operators in nsc's store. */
import type { Command } from "commander";
import { printable } from "../../../../core/index.ts";
import {
  checkName,
  createKey,
  ownKey,
  resign,
  sign,
  signingKeyId,
  signingKeys,
  texts,
} from "./claims.ts";
import { CliError } from "../../errors.ts";
import { type Entry, NscStore, SYSTEM_ACCOUNT } from "../../client/nsc-store.ts";
import { outLine, renderColumns, renderTable, warn } from "../../text/output.ts";
import { printListing } from "./listing.ts";

interface EditFlags {
  readonly accountServer?: string;
  readonly service?: string[];
}

export function addAuthOperator(auth: Command): void {
  const operator = auth
    .command("operator")
    .aliases(["o", "op"])
    .description("Create and change operators");
  operator
    .command("add")
    .aliases(["create", "new"])
    .description("Create an operator with a signing key and a system account")
    .argument("<name>", "A name that no other operator in the store has")
    .action((name: string) => {
      const store = new NscStore();
      if (store.operatorNames().includes(checkName(name))) {
        throw new CliError(`operator ${name} already exist`);
      }
      addOperator(store, name);
      outLine(operatorText(store, store.operator(name)));
    });
  const edit = operator
    .command("edit")
    .aliases(["update"])
    .description("Change the URLs in an operator's JWT")
    .argument("[name]", "The operator's name")
    .option("--account-server <url>", "Where tools push and fetch this operator's account JWTs")
    .option("--service <url...>", "Client URLs of this operator's servers");
  edit.action((name: string | undefined) => {
    const store = new NscStore();
    const entry = store.operator(name);
    const { accountServer, service } = edit.opts<EditFlags>();
    const jwt = resign(ownKey(store, entry), entry.token, {
      ...(accountServer !== undefined && { account_server_url: accountServer }),
      ...(service !== undefined && { operator_service_urls: service }),
    });
    store.saveOperator(entry.name, jwt);
    outLine(operatorText(store, store.operator(entry.name)));
  });
  const list = operator
    .command("ls")
    .aliases(["list"])
    .description("Print the operators in the store")
    .option("-j, --json", "Print the result as JSON");
  list.action(() => {
    const store = new NscStore();
    const { json } = list.opts<{ json?: boolean }>();
    printListing(store.listOperators(), json, (all) => operatorsTable(store, all));
  });
  operator
    .command("info")
    .aliases(["i", "show", "view"])
    .description("Print an operator's keys and URLs")
    .argument("[name]", "The operator's name")
    .action((name: string | undefined) => {
      const store = new NscStore();
      outLine(operatorText(store, store.operator(name)));
    });
  addConfig(operator);
  operator
    .command("rm")
    .description("Delete an operator and its accounts, but keep their keys")
    .argument("<name>", "The operator's name")
    .requiredOption("-f, --force", "Do not ask for confirmation")
    .action((name: string) => {
      const store = new NscStore();
      store.remove(store.operator(name).name);
      outLine(`Removed operator ${name}`);
    });
}

function addConfig(operator: Command): void {
  operator
    .command("config")
    .description("Print the server options that trust an operator and hold all its accounts")
    .argument("[name]", "The operator's name")
    .action((name: string | undefined) => {
      const store = new NscStore();
      outLine(configText(store, store.operator(name)));
    });
}

/** The text has no secret. Servers take the system account from the operator's JWT. */
export function configText(store: NscStore, { name, jwt }: Entry): string {
  const accounts = store
    .accounts(name)
    .flatMap((one) => [
      `  # ${printable(one.name)}`,
      `  ${one.token.subject}: "${one.jwt.trim()}"`,
    ]);
  return [
    `# The operator ${printable(name)} and its accounts, from frond auth operator config`,
    `operator: "${jwt.trim()}"`,
    "resolver: MEMORY",
    "resolver_preload {",
    ...accounts,
    "}",
  ].join("\n");
}

/** The operator is saved last, so that an interruption leaves none without its system account. */
export function addOperator(
  store: NscStore,
  name: string,
  { keepsSelection = false }: { readonly keepsSelection?: boolean } = {},
): void {
  const [own, signing] = [createKey(store, "operator"), createKey(store, "operator")];
  const system = createKey(store, "account");
  const nats = { signing_keys: [signing.key], system_account: system.key, type: "operator" };
  const limits = { subs: -1, data: -1, payload: -1, imports: -1, exports: -1, conn: -1, leaf: -1 };
  const claims = { limits: { ...limits, wildcards: true }, type: "account" };
  const jwt = sign(own, { subject: system.key, name: SYSTEM_ACCOUNT, nats: claims });
  store.saveAccount(name, SYSTEM_ACCOUNT, jwt);
  store.saveOperator(name, sign(own, { subject: own.key, name, nats }), keepsSelection);
}

function operatorText(store: NscStore, { name, token }: Entry): string {
  const { entries: accounts, faults } = store.listAccounts(name);
  for (const { message } of faults) warn(message);
  const signing = signingKeys(token).map((key) => signingKeyId(token, key));
  const { system_account: system, account_server_url: server } = token.nats;
  const found = accounts.find((each) => each.token.subject === system);
  const rows: [string, string][] = [
    ["Name", name],
    ["Subject", token.subject],
    ["Accounts", String(accounts.length + faults.length)],
  ];
  if (typeof server === "string" && server !== "") rows.push(["Account Server", server]);
  if (typeof system === "string") {
    rows.push(["System Account", found === undefined ? system : `${found.name} (${system})`]);
  }
  if (signing.length > 0) rows.push(["Signing Keys", signing.join(", ")]);
  return `Operator ${name} (${token.subject})\n\nConfiguration:\n\n${renderColumns(rows)}`;
}

function operatorsTable(store: NscStore, operators: readonly Entry[]): string {
  const rows = operators.map(({ name, token }) => [
    name,
    token.subject,
    String(store.accountNames(name).length),
    typeof token.nats["account_server_url"] === "string" ? token.nats["account_server_url"] : "",
    String(texts(token.nats["signing_keys"]).length),
  ]);
  const headings = ["Name", "Subject", "Accounts", "Account Server", "Signing Keys"];
  return renderTable({ title: "Operators", headings, rows });
}
