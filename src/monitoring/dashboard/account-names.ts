/** The names by which the dashboard shows accounts. */
import type { Engine } from "../../core/index.ts";

/** The name in the account's JWT. `known` stands in for it, as while the account is not loaded. */
export function accountName(
  { accounts }: Pick<Engine, "accounts">,
  id: string,
  known = id,
): string {
  const name = accounts.get(id)?.nameTag ?? id;
  return name === id ? known : name;
}
