/** `frond auth account`: adds, edits, lists and removes accounts in nsc's store. */
import { type Command, Option } from "commander";
import {
  checkName,
  createKey,
  limitText,
  membersOf,
  nowSeconds,
  operatorSigner,
  ownKey,
  resign,
  sign,
  signingKeys,
  texts,
  type Claims,
} from "./claims.ts";
import { newScope, withResults } from "./rights.ts";
import { CliError } from "../../errors.ts";
import { wholeNumber } from "../../flags.ts";
import { type Entry, NscStore } from "../../client/nsc-store.ts";
import { log, outLine, renderColumns, renderTable } from "../../text/output.ts";
import { principalOf, publicKeyClaim } from "../../../../auth/index.ts";
import { printListing } from "./listing.ts";

/** The limit flags, each with its claim name and help text. */
const LIMITS = [
  ["connections", "conn", "Limit on client connections"],
  ["leafnodes", "leaf", "Limit on leaf links"],
  ["subscriptions", "subs", "Limit on subscriptions"],
  ["payload", "payload", "Limit on a message's payload in bytes"],
  ["imports", "imports", "Limit on imports"],
  ["exports", "exports", "Limit on exports"],
] as const;

export const DEVICE_ROLE = "device";
const JETSTREAM_LIMITS = ["mem_storage", "disk_storage", "streams", "consumer"];

type LimitFlags = { readonly [name in (typeof LIMITS)[number][0]]?: number } & {
  readonly jetstream?: boolean;
  readonly fleet?: boolean;
};
type Flags = LimitFlags & { readonly operator?: string };

export function addAuthAccount(auth: Command): Command {
  const account = auth
    .command("account")
    .aliases(["a", "acct", "act"])
    .description("Create and change the accounts of an operator");
  const add = withLimits(account.command("add").aliases(["create", "new"]))
    .description("Create an account with its key, signed by the operator")
    .argument("<account>", "A name that no other account of the operator has");
  add.action((name: string) => {
    const store = new NscStore();
    const operator = store.operator(add.opts<Flags>().operator);
    if (store.accountNames(operator.name).includes(checkName(name))) {
      throw new CliError(`account ${name} already exist`);
    }
    addAccount(store, operator, name, add.opts<Flags>());
    outLine(accountText(store, operator, store.account(operator.name, name)));
  });
  const edit = withLimits(account.command("edit").aliases(["update"]))
    .description("Change an account's limits and sign it again")
    .argument("[account]", "The account's name");
  edit.action((name: string | undefined) => {
    const store = new NscStore();
    const operator = store.operator(edit.opts<Flags>().operator);
    const entry = store.account(operator.name, name);
    const before = membersOf(entry.token.nats["limits"]);
    const limits = { ...before, ...given(edit.opts<Flags>(), before) };
    changeAccount(store, operator, entry, {
      limits,
      ...deviceKey(store, principalOf(entry.token), edit.opts<Flags>(), signingKeys(entry.token)),
    });
    outLine(accountText(store, operator, store.account(operator.name, entry.name)));
  });
  const list = ofOperator(account.command("ls").aliases(["list"]))
    .description("Print the operator's accounts")
    .option("-j, --json", "Print the result as JSON");
  list.action(() => {
    const store = new NscStore();
    const { operator: name, json } = list.opts<Flags & { json?: boolean }>();
    const operator = store.operator(name);
    printListing(store.listAccounts(operator.name), json, (all) =>
      accountsTable(store, operator, all),
    );
  });
  const info = ofOperator(account.command("info").aliases(["i", "show", "view"]))
    .description("Print an account's key and limits")
    .argument("[account]", "The account's name");
  info.action((name: string | undefined) => {
    const store = new NscStore();
    const operator = store.operator(info.opts<Flags>().operator);
    outLine(accountText(store, operator, store.account(operator.name, name)));
  });
  const remove = ofOperator(account.command("rm"))
    .description("Delete an account and its users, but keep their keys")
    .argument("<account>", "The account's name")
    .requiredOption("-f, --force", "Do not ask for confirmation");
  remove.action((name: string) => {
    const store = new NscStore();
    const operator = store.operator(remove.opts<Flags>().operator);
    store.remove(operator.name, store.account(operator.name, name).name);
    outLine(
      `Removed account ${name}; the servers accept its users until they lose its JWT, with nsc push --prune or frond auth operator config`,
    );
  });
  return account;
}

export function addAccount(
  store: NscStore,
  operator: Entry,
  name: string,
  flags: LimitFlags,
): void {
  const signer = operatorSigner(store, operator);
  const own = createKey(store, "account", signer?.key ?? operator.token.subject);
  const unlimited = Object.fromEntries(LIMITS.map(([, claim]) => [claim, -1]));
  const limits = { ...unlimited, data: -1, wildcards: true, ...given(flags) };
  const nats = {
    limits,
    ...publicKeyClaim(own),
    ...deviceKey(store, own.key, flags, []),
    type: "account",
  };
  const jwt = sign(signer ?? own, { subject: own.key, name, nats });
  store.saveAccount(operator.name, name, jwt);
}

/** Signs an account again with some of its claims changed. */
export function changeAccount(
  store: NscStore,
  operator: Entry,
  account: Entry,
  changes: Claims,
): void {
  const { name, token } = account;
  const by = operatorSigner(store, operator) ?? ownKey(store, account);
  // Servers refuse an older JWT, and the stored one may come from a clock that is ahead.
  const now = nowSeconds();
  const issuedAt = token.issuedAt > now ? token.issuedAt + 1 : now;
  store.saveAccount(operator.name, name, resign(by, token, changes, issuedAt));
}

export function ofOperator(command: Command): Command {
  return command.option("--operator <name>", "The operator that the account belongs to");
}

function withLimits(command: Command): Command {
  ofOperator(command);
  for (const [flag, , doc] of LIMITS) {
    command.option(`--${flag} <number>`, `${doc}, -1 for unlimited`, wholeNumber);
  }
  return command
    .option("--jetstream", "Let the account use JetStream; it gets no limits unless it has some")
    .option("--no-jetstream", "Take JetStream away from the account")
    .addOption(
      new Option(
        "--fleet",
        `Grant JetStream, and create or update the fleet's signing key "${DEVICE_ROLE}"`,
      ).implies({ jetstream: true }),
    );
}

/** The claims that `--fleet` changes. An existing key gains at most the permission for results. */
function deviceKey(
  store: NscStore,
  accountKey: string,
  { fleet }: Flags,
  before: readonly unknown[],
): Claims {
  if (fleet !== true) return {};
  const keys = before.map((key) => withResults(membersOf(key)) ?? key);
  for (const key of keys.filter((one) => !before.includes(one))) {
    log(
      `The devices of the key "${String(membersOf(key)["role"])}" may now publish results; give the servers the new account JWT, with nsc push or frond auth operator config`,
    );
  }
  const device = keys.find((key) => membersOf(key)["role"] === DEVICE_ROLE);
  if (device === undefined)
    keys.push(newScope(createKey(store, "account", accountKey), DEVICE_ROLE, { fleet }));
  else if (before.includes(device)) {
    log(
      `The key "${DEVICE_ROLE}" exists and keeps its permissions; "account keys add --fleet" creates another`,
    );
  }
  return { signing_keys: keys };
}

function given(flags: LimitFlags, before: Claims = {}): Claims {
  const limits = LIMITS.flatMap(([flag, claim]) =>
    flags[flag] === undefined ? [] : [[claim, flags[flag]]],
  );
  if (flags.jetstream === undefined || flags.jetstream === hasJetStream(before))
    return Object.fromEntries(limits);
  const storage = JETSTREAM_LIMITS.map((claim) => [
    claim,
    flags.jetstream === true ? -1 : undefined,
  ]);
  return { ...Object.fromEntries([...limits, ...storage]), tiered_limits: undefined };
}

const hasJetStream = ({ mem_storage, disk_storage, tiered_limits }: Claims): boolean =>
  Boolean(mem_storage) || Boolean(disk_storage) || Object.keys(membersOf(tiered_limits)).length > 0;

function accountText(store: NscStore, operator: Entry, { name, token }: Entry): string {
  const { nats, subject, issuer } = token;
  const limits = membersOf(nats["limits"]);
  const shared = (list: string, type: string): string =>
    String(asList(nats[list]).filter((each) => membersOf(each)["type"] === type).length);
  const configuration = renderColumns([
    ["Name", name],
    ["Issuer", issuer],
    ["Operator", operator.name],
    ["System Account", String(operator.token.nats["system_account"] === subject)],
    ["JetStream", String(hasJetStream(limits))],
    ["Users", String(store.userCount(operator.name, name))],
    ["Revocations", String(Object.keys(membersOf(nats["revocations"])).length)],
    ["Service Exports", shared("exports", "service")],
    ["Stream Exports", shared("exports", "stream")],
    ["Service Imports", shared("imports", "service")],
    ["Stream Imports", shared("imports", "stream")],
  ]);
  const allowed = renderColumns([
    ["Bearer Tokens Allowed", String(limits["disallow_bearer"] !== true)],
    ["Subscriptions", limitText(limits["subs"])],
    ["Connections", limitText(limits["conn"])],
    ["Maximum Payload", limitText(limits["payload"])],
    ["Leafnodes", limitText(limits["leaf"])],
    ["Imports", limitText(limits["imports"])],
    ["Exports", limitText(limits["exports"])],
  ]);
  return `Account ${name} (${subject})\n\nConfiguration:\n\n${configuration}\nLimits:\n\n${allowed}`;
}

const asList = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);

function accountsTable(store: NscStore, operator: Entry, accounts: readonly Entry[]): string {
  const rows = accounts.map(({ name, token }) => [
    name,
    token.subject,
    String(store.userCount(operator.name, name)),
    String(texts(token.nats["signing_keys"]).length),
    operator.token.nats["system_account"] === token.subject ? "true" : "",
  ]);
  const headings = ["Name", "Subject", "Users", "Signing Keys", "System"];
  return renderTable({ title: "Accounts", headings, rows });
}
