/** Expands the account hash functions in exports and imports, before they are compared. */
import {
  withAccountHashes,
  type HashedAccounts,
  type ExportDefinition,
  type ImportDefinition,
} from "../../core/index.ts";
import type { AccountOptions } from "../options.ts";
import { quote } from "../language/value.ts";

/** Returns the accounts with hashes expanded. `report` receives each expansion error. */
export function resolveAccounts(
  accounts: readonly AccountOptions[],
  report: (fault: string) => void,
): readonly AccountOptions[] {
  return accounts.map((account) => ({
    ...account,
    exports: account.exports.map((item) => resolveExport(account.name, item, report)),
    imports: account.imports.map((item) => resolveImport(account.name, item, report)),
  }));
}

function resolveExport(
  account: string,
  item: ExportDefinition,
  report: (fault: string) => void,
): ExportDefinition {
  const subject = withAccountHashes(item.subject, { account });
  if (typeof subject === "string") return { ...item, subject };
  report(`Error adding ${item.kind} export ${quote(item.subject)}: ${subject.fault}`);
  return item;
}

function resolveImport(
  account: string,
  item: ImportDefinition,
  report: (fault: string) => void,
): ImportDefinition {
  const names: HashedAccounts = { account, imported: item.account };
  const resolve = (text: string): string => {
    const resolved = withAccountHashes(text, names);
    if (typeof resolved === "string") return resolved;
    report(`Error adding ${item.kind} import ${quote(item.subject)}: ${resolved.fault}`);
    return text;
  };
  const common = { subject: resolve(item.subject), to: resolve(item.to) };
  if (item.kind === "service") return { ...item, ...common };
  return { ...item, ...common, prefix: resolve(item.prefix) };
}
