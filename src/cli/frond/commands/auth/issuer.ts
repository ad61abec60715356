/** Finds the account that a `frond auth user` command names, and signs its new users. */
import { isDeepStrictEqual } from "node:util";
import type { Command } from "commander";
import { crypto, type Entry, type NewUser, NscStore } from "../../client/nsc-store.ts";
import { CliError } from "../../errors.ts";
import { keyOf, roleOf, sign, signerOf } from "./claims.ts";
import { givenRights, NO_LIMITS, type RightsFlags } from "./rights.ts";
import { newKey, publicKeyClaim } from "../../../../auth/index.ts";
import { algorithmOfNkey } from "../../../../core/bytes/ml-dsa-nkey.ts";

export const KEY_FLAG = [
  "--key <role>",
  "Sign with this signing key, given by its role or its public key",
] as const;

export interface Place {
  readonly store: NscStore;
  readonly operator: Entry;
  readonly account: Entry;
}

export function placeOf(command: Command, account: string | undefined): Place {
  const store = new NscStore();
  const operator = store.operator(command.opts<{ operator?: string }>().operator);
  return { store, operator, account: store.account(operator.name, account) };
}

export interface UserIssuer {
  /** The key that signs. */
  readonly key: string;
  create(name: string): NewUser;
}

export function userIssuer(
  { store, operator, account }: Place,
  flags: RightsFlags & { readonly key?: string },
): UserIssuer {
  const by =
    flags.key === undefined ? signerOf(store, account, operator) : keyOf(store, account, flags.key);
  const role = roleOf(account, by.key);
  const rights = givenRights(flags, {});
  if (role !== null && !isDeepStrictEqual(rights, givenRights({}, {})))
    throw new CliError(`the role ${role} sets all limits and permissions of its users`);
  const nats = {
    // Servers refuse a user of a scoped key that has limits of its own, even unlimited ones.
    ...(role === null && NO_LIMITS),
    ...rights,
    type: "user",
    ...(by.key !== account.token.subject && { issuer_account: account.token.subject }),
  };
  return {
    key: by.key,
    create(name) {
      const pair = newKey(crypto, "user", algorithmOfNkey(by.key));
      const claims = { ...nats, ...publicKeyClaim(pair) };
      return { ...pair, name, jwt: sign(by, { subject: pair.key, name, nats: claims }) };
    },
  };
}
