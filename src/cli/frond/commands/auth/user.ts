/** `frond auth user`: manages the users of an account in nsc's store, and writes their creds. */
import { writeFileSync } from "node:fs";
import type { Command } from "commander";
import { credsText } from "../../../../service/setup/creds-text.ts";
import { changeAccount, ofOperator } from "./account.ts";
import {
  checkName,
  createKey,
  limitText,
  membersOf,
  resign,
  roleOf,
  sign,
  signerOf,
  texts,
  type Claims,
} from "./claims.ts";
import { CliError } from "../../errors.ts";
import { wholeNumber } from "../../flags.ts";
import { type Entry, NscStore } from "../../client/nsc-store.ts";
import { outLine, renderColumns, renderTable, toJson } from "../../text/output.ts";

interface Flags {
  readonly operator?: string;
  readonly payload?: number;
  readonly subscriptions?: number;
  readonly bearer?: boolean;
  readonly pubAllow?: string[];
  readonly pubDeny?: string[];
  readonly subAllow?: string[];
  readonly subDeny?: string[];
}

interface Place {
  readonly store: NscStore;
  readonly operator: Entry;
  readonly account: Entry;
}

export function addAuthUser(auth: Command): void {
  const user = auth
    .command("user")
    .aliases(["u", "usr", "users"])
    .description("Create and change the users of an account");
  const add = withRights(verb(user, "add", "Create a user and its key", "The new user's name"));
  add.action((name: string, account?: string) => {
    const place = placeOf(add, account);
    const { store, operator } = place;
    if (
      store.users(operator.name, place.account.name).some((each) => each.name === checkName(name))
    ) {
      throw new CliError(`user ${name} already exist`);
    }
    const key = createKey(store, "user");
    const rights = { pub: {}, sub: {}, subs: -1, data: -1, payload: -1, type: "user" };
    const nats = { ...rights, ...given(add.opts<Flags>(), {}), ...issuerOf(place) };
    const jwt = sign(signerOf(store, place.account, operator), { subject: key.key, name, nats });
    save(place, name, jwt, key.seed);
  });
  const edit = withRights(verb(user, "edit", "Change a user's rights", "The user's name"));
  edit.action((name: string, account?: string) => {
    const place = placeOf(edit, account);
    const { token } = place.store.user(place.operator.name, place.account.name, name);
    const role = roleOf(place.account, token.issuer);
    if (role !== null) {
      const text = `the role ${role} sets the permissions of ${name}: change them with nsc edit signing-key`;
      throw new CliError(text);
    }
    const changes = { ...given(edit.opts<Flags>(), token.nats), ...issuerOf(place) };
    const jwt = resign(signerOf(place.store, place.account, place.operator), token, changes);
    save(place, name, jwt, place.store.seed(token.subject));
  });
  const list = ofOperator(user.command("ls").aliases(["list"]))
    .description("Print the users of an account")
    .argument("[account]", "The account's name")
    .option("-j, --json", "Print the result as JSON");
  list.action((account: string | undefined, { json }: { json?: boolean }) => {
    const place = placeOf(list, account);
    const users = place.store.users(place.operator.name, place.account.name);
    outLine(json === true ? toJson(users.map((each) => each.name)) : usersTable(place, users));
  });
  const info = verb(user, "info", "Print a user's key, limits and permissions", "The user's name");
  info.action((name: string, account?: string) => {
    const place = placeOf(info, account);
    outLine(userText(place, place.store.user(place.operator.name, place.account.name, name)));
  });
  const remove = verb(
    user,
    "rm",
    "Delete a user; its credentials stay valid until revoked",
    "The user's name",
  );
  remove.requiredOption("-f, --force", "Do not ask for confirmation");
  remove.action((name: string, account?: string) => {
    const { store, operator, account: of } = placeOf(remove, account);
    store.remove(operator.name, of.name, store.user(operator.name, of.name, name).name);
    outLine(`Removed user ${name}`);
  });
  addCreds(user);
  addRevoke(user);
}

function addRevoke(user: Command): void {
  const revoke = verb(
    user,
    "revoke",
    "Revoke all credentials issued to a user so far",
    "User to revoke",
  );
  revoke.action((name: string, account?: string) => {
    const { store, operator, account: of } = placeOf(revoke, account);
    const { subject } = store.user(operator.name, of.name, name).token;
    const before = membersOf(of.token.nats["revocations"]);
    const revocations = { ...before, [subject]: Math.floor(Date.now() / 1000) };
    changeAccount(store, operator, of, { revocations });
    outLine(`Revoked user ${name}; run nsc push to tell the servers`);
  });
}

function addCreds(user: Command): void {
  const creds = ofOperator(user.command("creds").aliases(["cred", "credential"]))
    .description("Write a user's JWT and seed into a .creds file")
    .argument("<file>", "Path of the .creds file")
    .argument("<name>", "The user's name")
    .argument("[account]", "The account's name")
    .option("-f, --force", "Replace the file if it exists");
  creds.action((file: string, name: string, account?: string) => {
    const { store, operator, account: of } = placeOf(creds, account);
    const { jwt, token } = store.user(operator.name, of.name, name);
    const seed = store.seed(token.subject);
    if (seed === null) throw new CliError(`the key of ${name} is not in nsc's keys`);
    const flag = creds.opts<{ force?: boolean }>().force === true ? "w" : "wx";
    writeFileSync(file, credsText(jwt, seed), { mode: 0o600, flag });
    outLine(`Wrote credential for ${name} to ${file}`);
  });
}

function verb(user: Command, name: string, description: string, which: string): Command {
  return ofOperator(user.command(name))
    .description(description)
    .argument("<name>", which)
    .argument("[account]", "Account of the user");
}

function withRights(command: Command): Command {
  return command
    .option("--payload <bytes>", "Limit on the payloads that the user publishes", wholeNumber)
    .option(
      "--subscriptions <number>",
      "Limit on the subscriptions of each connection",
      wholeNumber,
    )
    .option("--bearer", "Let the JWT alone log in, without the seed")
    .option("--no-bearer", "Require a signed nonce at login")
    .option("--pub-allow <subject...>", "Subjects that the user may publish on")
    .option("--pub-deny <subject...>", "Subjects that the user must not publish on")
    .option("--sub-allow <subject...>", "Subjects that the user may receive")
    .option("--sub-deny <subject...>", "Subjects that the user must not receive");
}

function placeOf(command: Command, account: string | undefined): Place {
  const store = new NscStore();
  const operator = store.operator(command.opts<Flags>().operator);
  return { store, operator, account: store.account(operator.name, account) };
}

/** A user JWT that is signed by a signing key must name its account. */
function issuerOf({ store, account, operator }: Place): Claims {
  const { subject } = account.token;
  return signerOf(store, account, operator).key === subject ? {} : { issuer_account: subject };
}

function given(flags: Flags, before: Claims): Claims {
  const rules = (name: "pub" | "sub", allow?: string[], deny?: string[]): Claims => ({
    [name]: {
      ...membersOf(before[name]),
      ...(allow !== undefined && { allow }),
      ...(deny !== undefined && { deny }),
    },
  });
  return {
    ...rules("pub", flags.pubAllow, flags.pubDeny),
    ...rules("sub", flags.subAllow, flags.subDeny),
    ...(flags.payload !== undefined && { payload: flags.payload }),
    ...(flags.subscriptions !== undefined && { subs: flags.subscriptions }),
    ...(flags.bearer !== undefined && { bearer_token: flags.bearer }),
  };
}

function save(place: Place, name: string, jwt: string, seed: string | null): void {
  const { store, operator, account } = place;
  store.saveUser(operator.name, account.name, name, jwt);
  if (seed !== null) store.saveCreds(operator.name, account.name, name, credsText(jwt, seed));
  outLine(userText(place, store.user(operator.name, account.name, name)));
}

function userText({ account }: Place, { name, token }: Entry): string {
  const { nats, subject, issuer } = token;
  const configuration = renderColumns([
    ["Account", `${account.name} (${account.token.subject})`],
    ["Issuer", issuer],
    ["Bearer Token", String(nats["bearer_token"] === true)],
  ]);
  const limits = renderColumns([
    ["Max Payload", limitText(nats["payload"])],
    ["Max Data", limitText(nats["data"])],
    ["Max Subscriptions", limitText(nats["subs"])],
  ]);
  const rules = (kind: "pub" | "sub"): string => {
    const { allow, deny } = membersOf(nats[kind]);
    const lists = [
      ["Allow", texts(allow).join(", ")],
      ["Deny", texts(deny).join(", ")],
    ] as const;
    const given = lists.filter(([, subjects]) => subjects !== "");
    return given.length === 0 ? "   No permissions defined\n" : renderColumns(given);
  };
  return [
    `User ${name} (${subject})\n\nConfiguration:\n\n${configuration}`,
    `Limits:\n\n${limits}`,
    `Permissions:\n\n  Publish:\n\n${rules("pub")}`,
    `  Subscribe:\n\n${rules("sub")}`,
  ].join("\n");
}

function usersTable({ account }: Place, users: readonly Entry[]): string {
  const rows = users.map(({ name, token }) => [
    name,
    token.subject,
    limitText(token.nats["subs"]),
    String(token.nats["bearer_token"] === true),
  ]);
  const headings = ["Name", "Subject", "Max Subscriptions", "Bearer"];
  return renderTable({ title: `Users in account ${account.name}`, headings, rows });
}
