/** Checks that span several blocks, such as duplicate users and unknown callout accounts. */
import { type ConfigProblem, placeText, problemAt } from "../config-error.ts";
import type { AccountOptions, AuthorizationOptions, Options } from "../options.ts";
import { type ConfigNode, quote } from "../language/value.ts";
import type { Reading } from "../tables/rows.ts";

/** Returns the errors between blocks, each at the position of the offending block. */
export function crossFaults(options: Options, root: ConfigNode): readonly ConfigProblem[] {
  const problems: ConfigProblem[] = [];
  const taken = new Set<string>();
  const auth = options.authorization;
  const authNode = childOf(root, "authorization");
  if (auth !== null) {
    const fault = authorizationFault(auth, authNode) ?? takeNames(auth, taken);
    if (fault !== null) problems.push(problemAt(authNode, fault));
  }
  const accounts = childOf(root, "accounts");
  for (const account of options.accounts ?? []) {
    const fault = accountFault(account, auth) ?? takeNames(account, taken);
    const place = childOf(childOf(accounts, account.name), "users");
    if (fault !== null) problems.push(problemAt(place ?? accounts, fault));
  }
  const names = new Set(options.accounts?.map((account) => account.name));
  for (const name of auth?.authCallout?.allowedAccounts ?? []) {
    if (names.has(name)) continue;
    const fault = `auth_callout allowed account ${quote(name)} not found in configured accounts`;
    problems.push(problemAt(null, fault));
  }
  return problems;
}

const DUPLICATE_STORE = "Duplicate 'store_dir' configuration";

/**
 * nats-server refuses a `store_dir` both at the top level and in `jetstream`. If both name the same
 * folder, Frond only warns, which lets a server start and still fails `-t`.
 */
export function checkStoreDirs(root: ConfigNode, reading: Reading): void {
  const outer = childOf(root, "store_dir") ?? childOf(root, "storedir");
  const block = childOf(root, "jetstream");
  const inner =
    childOf(block, "store_dir") ?? childOf(block, "storedir") ?? childOf(block, "store");
  if (outer === null || inner === null || folderOf(inner) === "") return;
  const isSame = folderOf(outer) === folderOf(inner);
  const advice = `store_dir is also set at ${placeText(outer)}; keep only one of them`;
  if (isSame) reading.plainWarning(inner, `${DUPLICATE_STORE}: ${advice}`);
  else reading.error(outer, DUPLICATE_STORE);
}

const folderOf = ({ value }: ConfigNode): string =>
  value.kind === "string" ? value.text.replace(/(?<=.)\/$/, "") : "";

/** Looks up a key of a map node, ignoring letter case. */
export function childOf(node: ConfigNode | null, name: string): ConfigNode | null {
  if (node?.value.kind !== "map") return null;
  const { entries } = node.value;
  const exact = entries.get(name);
  if (exact !== undefined) return exact;
  const found = [...entries].find(([key]) => key.toLowerCase() === name.toLowerCase());
  return found?.[1] ?? null;
}

function authorizationFault(auth: AuthorizationOptions, node: ConfigNode | null): string | null {
  const single = auth.user !== "" || auth.password !== "";
  if (single && auth.token !== "") return "Cannot have a user/pass and token";
  // An empty `users` array also conflicts with a single user or token.
  if (childOf(node, "users") === null) return null;
  if (auth.user !== "") return "Can not have a single user/pass and a users array";
  return auth.token === "" ? null : "Can not have a token and a users array";
}

export function accountFault(
  account: AccountOptions,
  auth: AuthorizationOptions | null,
): string | null {
  if (auth === null || (account.users.length === 0 && account.nkeys.length === 0)) return null;
  if (auth.user !== "") return "Can not have a single user/pass and accounts";
  return auth.token === "" ? null : "Can not have a token and accounts";
}

/** Adds user names and nkeys to `taken`. Returns an error for the first duplicate. */
function takeNames(
  { users, nkeys }: Pick<AccountOptions, "users" | "nkeys">,
  taken: Set<string>,
): string | null {
  for (const { user } of users) {
    if (taken.has(user)) return `Duplicate user ${quote(user)} detected`;
    taken.add(user);
  }
  for (const { nkey } of nkeys) {
    if (taken.has(nkey)) return `Duplicate nkey ${quote(nkey)} detected`;
    taken.add(nkey);
  }
  return null;
}
