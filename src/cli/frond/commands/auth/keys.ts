/** `frond auth account keys`: scoped signing keys, which set the rights of all users they sign. */
import type { Command } from "commander";
import { printable } from "../../../../core/index.ts";
import { NscStore } from "../../client/nsc-store.ts";
import { CliError } from "../../errors.ts";
import { outLine, renderTable } from "../../text/output.ts";
import { changeAccount, ofOperator } from "./account.ts";
import { checkName, createKey, membersOf, signingKeyId, signingKeys, texts } from "./claims.ts";
import { newScope, type RightsFlags, withRights } from "./rights.ts";
import { principalOf } from "../../../../auth/index.ts";
import { addEditKey } from "./edit-key.ts";

type Flags = RightsFlags & { readonly operator?: string; readonly fleet?: boolean };

export function addAccountKeys(account: Command): void {
  const keys = account
    .command("keys")
    .description("Manage signing keys that give all their users the same rights");
  const add = withRights(ofOperator(keys.command("add").aliases(["new"])))
    .description("Create a scoped signing key; {{name()}} in a subject is each user's name")
    .argument("<account>", "The account's name")
    .argument("<role>", "A name for the key, for user add --key")
    .option("--fleet", "Allow what a device of a fleet needs, besides --pub-allow and --sub-allow");
  add.action((name: string, role: string, flags: Flags) => {
    const store = new NscStore();
    const operator = store.operator(flags.operator);
    const entry = store.account(operator.name, name);
    const before = signingKeys(entry.token);
    if (before.some((scope) => membersOf(scope)["role"] === checkName(role)))
      throw new CliError(`account ${entry.name} already has the role ${role}`);
    checkName(role);
    const pair = createKey(store, "account", principalOf(entry.token));
    const scope = newScope(pair, role, flags);
    changeAccount(store, operator, entry, { signing_keys: [...before, scope] });
    outLine(`Added the signing key ${pair.key} with the role ${role} to ${entry.name}`);
  });
  addEditKey(keys);
  ofOperator(keys.command("ls").aliases(["list"]))
    .description("Print the signing keys of an account")
    .argument("[account]", "The account's name")
    .action((name: string | undefined, flags: Flags) => {
      const store = new NscStore();
      const entry = store.account(store.operator(flags.operator).name, name);
      const rows = signingKeys(entry.token).map((one) => {
        const { role = "", template } = membersOf(one);
        const allowed = ["pub", "sub"].map((way) =>
          texts(membersOf(membersOf(template)[way])["allow"]).join(", "),
        );
        return [...texts([role, signingKeyId(entry.token, one)]), ...allowed].map(printable);
      });
      const headings = ["Role", "Key", "May publish", "May subscribe"];
      outLine(renderTable({ title: `Signing keys of ${entry.name}`, headings, rows }));
    });
}
