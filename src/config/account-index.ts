/** Finds a configured account by its name. Logins and monitoring do that for each of thousands. */
import type { AccountOptions, Options } from "./options.ts";

/** Options never change, and a reload brings a new list. */
const indexes = new WeakMap<readonly AccountOptions[], ReadonlyMap<string, AccountOptions>>();

export function configuredAccount({ accounts }: Options, name: string): AccountOptions | undefined {
  if (accounts === null) return undefined;
  const index = indexes.get(accounts) ?? new Map(accounts.map((one) => [one.name, one]));
  indexes.set(accounts, index);
  return index.get(name);
}
