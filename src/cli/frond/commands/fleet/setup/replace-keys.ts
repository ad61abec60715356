/** `frond fleet issue --replace`: gives revoked users of nsc's store new keys. */
import { setTimeout as sleep } from "node:timers/promises";
import { credsText } from "../../../../../auth/keys/creds-text.ts";
import { someOf } from "../../../../../office/manager/words.ts";
import type { ReplaceKeys } from "../../../../../office/setup/office.ts";
import { type Entry, NscStore } from "../../../client/nsc-store.ts";
import { CliError } from "../../../errors.ts";
import { outLine, warn } from "../../../text/output.ts";
import { shellWord } from "../../../text/shell-words.ts";
import { DEVICE_ROLE } from "../../auth/account.ts";
import { membersOf, nowSeconds } from "../../auth/claims.ts";
import { userIssuer } from "../../auth/issuer.ts";

/** The account's JWT lists revocations by key, so the former keys stay revoked. */
export const replaceKeys: ReplaceKeys = async ({ record }, names, permissions) => {
  const store = new NscStore();
  const operator = store.operator(record.name);
  const account = store.account(operator.name, record.account);
  await outlastRevocationOfAll(account);
  const issuer = userIssuer(
    { store, operator, account },
    permissions === undefined
      ? { key: DEVICE_ROLE }
      : { pubAllow: permissions.publish, subAllow: permissions.subscribe },
  );
  const users = names.map((name) => issuer.create(name));
  await store.saveNewUsers(operator.name, account.name, users);
  return new Map(users.map(({ name, jwt, seed }) => [name, credsText(jwt, seed)]));
};

/** A user who forgot to revoke must not believe that the lost key has been replaced. */
export function printReplaced(
  dir: string,
  replaced: readonly string[],
  kept: readonly string[],
): void {
  if (replaced.length > 0) outLine(`Replaced the revoked key of ${someOf(replaced)}`);
  if (kept.length > 0)
    warn(
      `kept the key of ${someOf(kept)}, because it is not revoked. If that key was lost, first run "frond fleet revoke ${shellWord(dir)} NAME"`,
    );
}

/** nsc can revoke `*`, which also covers a new key that is not dated after it. */
async function outlastRevocationOfAll({ name, token }: Entry): Promise<void> {
  const until = Number(membersOf(token.nats["revocations"])["*"] ?? 0);
  if (until > nowSeconds())
    throw new CliError(
      `the account ${name} revokes all logins that are issued until ${new Date(until * 1000).toISOString()}, so a new key would be refused too. Check this machine's clock`,
    );
  while (until === nowSeconds()) await sleep(1000 - (Date.now() % 1000));
}
