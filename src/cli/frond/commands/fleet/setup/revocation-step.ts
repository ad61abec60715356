/** Says how a revocation, or another change of an account, reaches the servers, which differs for a generated fleet. */
import { dirname } from "node:path";
import { readRecord } from "../../../../../office/setup/folder.ts";
import { querySystem } from "../../../../../platform/system-query.ts";
import { ContextStore } from "../../../client/context-store.ts";
import type { Entry } from "../../../client/nsc-store.ts";
import { shellWord } from "../../../text/shell-words.ts";

const BY_HAND = "give the servers the new account JWT, with nsc push or frond auth operator config";

const generated = (dir: string): string =>
  `run "frond fleet create ${dir}", and then "sudo frond fleet install" with the new archive on each hub machine`;

export const revocationStep = (operator: Entry, account: Entry): string =>
  accountStep(operator, account, "the hub accepts it until you ");

/** `lead` precedes the step of a generated fleet. */
export function accountStep({ name }: Entry, account: Entry, lead = ""): string {
  const ofContext = querySystem(() => dirname(new ContextStore().load(name).creds), ".");
  const dir = [name, ofContext].find((one) =>
    querySystem(() => readRecord(one)?.account === account.token.subject, false),
  );
  if (dir !== undefined) return `${lead}${generated(shellWord(dir))}`;
  // A generated fleet gives both the same name, and its folder may have moved.
  return account.name === name
    ? `${BY_HAND}. For a generated fleet, ${generated("FOLDER")}`
    : BY_HAND;
}
