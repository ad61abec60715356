/** Gives a fleet's set-up its account and users in nsc's store. */
import { isDeepStrictEqual } from "node:util";
import { decodeWhole, decoratedJwt } from "../../../../../auth/index.ts";
import { membersOf } from "../../../../../auth/claims/members.ts";
import { credsText } from "../../../../../auth/keys/creds-text.ts";
import type { FleetFolder } from "../../../../../office/setup/folder.ts";
import type { FleetAccount, Permissions, Users } from "../../../../../office/setup/office.ts";
import { crypto, NscStore } from "../../../client/nsc-store.ts";
import { CliError } from "../../../errors.ts";
import { addAccount, DEVICE_ROLE } from "../../auth/account.ts";
import { type Place, userIssuer } from "../../auth/issuer.ts";
import { checkLetterCase, credsOf, sortUsers } from "../../auth/many-users.ts";
import { addOperator, configText } from "../../auth/operator.ts";
import { revokedAt } from "../../auth/revocation.ts";

const LOGINS_AT_ONCE = 100;

export function ensureAccount(name: string): string {
  const store = new NscStore();
  if (!store.operators().some((one) => one.name === name))
    addOperator(store, name, { keepsSelection: true });
  if (!store.accounts(name).some((one) => one.name === name))
    addAccount(store, store.operator(name), name, { fleet: true, jetstream: true });
  return store.account(name, name).token.subject;
}

export function placeOfFleet({ dir, record }: FleetFolder): Place {
  const store = new NscStore();
  const account = store.accounts(record.name).find(({ token }) => token.subject === record.account);
  if (account === undefined)
    throw new CliError(
      `this user's key store lacks the account of ${dir}. Run the command as the user who created the fleet, or restore ${store.folders.join(" and ")} from your backup`,
    );
  return { store, operator: store.operator(record.name), account };
}

export function accountOf(folder: FleetFolder): FleetAccount {
  const place = placeOfFleet(folder);
  const { store, operator, account } = place;
  const hasUser = (name: string): boolean =>
    store.findUser(operator.name, account.name, name) !== null;
  return {
    key: account.token.subject,
    issuedAt: account.token.issuedAt,
    folders: store.folders,
    configText: () => configText(store, operator),
    hasUser,
    async ensureUser(name) {
      if (!hasUser(name))
        await store.saveNewUsers(operator.name, account.name, [userIssuer(place, {}).create(name)]);
      return credsOf(place, store.user(operator.name, account.name, name));
    },
    ensureLimitedUser: (name, permissions) => ensureLimitedUser(place, name, permissions),
    admits(login) {
      const jwt = decodeWhole(crypto, decoratedJwt(login));
      return jwt.ok && revokedAt(account, jwt.claims) === null;
    },
    devices: (names) => usersOf(place, names, DEVICE_ROLE),
  };
}

async function ensureLimitedUser(
  place: Place,
  name: string,
  { publish, subscribe }: Permissions,
): Promise<string> {
  const { store, operator, account } = place;
  const names = store.users(operator.name, account.name).map((one) => one.name);
  if (!names.includes(name)) {
    checkLetterCase(names, [name]);
    const issuer = userIssuer(place, { pubAllow: publish, subAllow: subscribe });
    await store.saveNewUsers(operator.name, account.name, [issuer.create(name)]);
  }
  const user = store.user(operator.name, account.name, name);
  const allowed = ["pub", "sub"].map((side) => membersOf(user.token.nats[side])["allow"]);
  if (isDeepStrictEqual(allowed, [publish, subscribe])) return credsOf(place, user);
  throw new CliError(`the user ${name} exists with other permissions: choose another name`);
}

function usersOf(place: Place, names: readonly string[], role: string): Users {
  const { issuer, missing, existing, revoked } = sortUsers(place, names, role);
  return {
    missing,
    revoked: revoked.map(({ name }) => name),
    async ensureLogins(onProgress) {
      const logins = new Map(existing.map((user) => [user.name, credsOf(place, user)]));
      for (let done = 0; done < missing.length; done += LOGINS_AT_ONCE) {
        onProgress(done / missing.length);
        const users = missing.slice(done, done + LOGINS_AT_ONCE).map((name) => issuer.create(name));
        await place.store.saveNewUsers(place.operator.name, place.account.name, users);
        for (const { name, jwt, seed } of users) logins.set(name, credsText(jwt, seed));
      }
      return logins;
    },
  };
}
