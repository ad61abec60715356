/** Gives a fleet's set-up its account and users in nsc's store. */
import { isDeepStrictEqual } from "node:util";
import { decodeWhole, decoratedJwt, keysIfKnown } from "../../../../../auth/index.ts";
import { membersOf } from "../../../../../auth/claims/members.ts";
import { credsText } from "../../../../../auth/keys/creds-text.ts";
import type { FleetFolder } from "../../../../../office/setup/folder.ts";
import type { FleetAccount, Permissions, Users } from "../../../../../office/setup/office.ts";
import { crypto, type Entry, NscStore } from "../../../client/nsc-store.ts";
import { CliError } from "../../../errors.ts";
import { addAccount, changeAccount, DEVICE_ROLE } from "../../auth/account.ts";
import { keyOf, resign, scopeOf, signingKeys, texts } from "../../auth/claims.ts";
import { type Place, userIssuer } from "../../auth/issuer.ts";
import { checkLetterCase, credsOf, sortUsers } from "../../auth/many-users.ts";
import { addOperator, configText } from "../../auth/operator.ts";
import { revokedAt, waitForLaterDate } from "../../auth/revocation.ts";
import { isTextSubset } from "../../../../../core/index.ts";

const LOGINS_AT_ONCE = 100;
const TYPES = "allowed_connection_types";
const LINK_TYPES: readonly unknown[] = ["LEAFNODE", "LEAFNODE_WS"];

export function ensureAccount(name: string): string {
  const store = new NscStore();
  if (!store.operatorNames().includes(name)) addOperator(store, name, { keepsSelection: true });
  if (!store.accountNames(name).includes(name))
    addAccount(store, store.operator(name), name, { fleet: true, jetstream: true });
  return store.account(name, name).token.subject;
}

export function placeOfFleet({ dir, record }: FleetFolder): Place {
  const store = new NscStore();
  const account = store.findAccount(record.name, record.account ?? "");
  if (account === null)
    throw new CliError(
      `this user's key store lacks the account of ${dir}. Run the command as the user who created the fleet, or restore ${store.folders.join(" and ")} from your backup`,
    );
  return { store, operator: store.operator(record.name), account };
}

/** The role's template decides for all of its users, so this also covers the logins that devices already have. */
export async function restrictDevicesToLinks(folder: FleetFolder): Promise<void> {
  const { store, operator, account } = placeOfFleet(folder);
  const before = signingKeys(account.token);
  const keys = before.map((key) => {
    const scope = membersOf(key);
    const template = membersOf(scope["template"]);
    if (scope["role"] !== DEVICE_ROLE || typesOf(template).length > 0) return key;
    return { ...scope, template: { ...template, [TYPES]: LINK_TYPES } };
  });
  if (isDeepStrictEqual(keys, before)) return;
  if (folder.record.packed > 0) await waitForLaterDate(account);
  changeAccount(store, operator, account, { signing_keys: keys });
}

/** Whether the users of this signing key can log in only at a port for leaf nodes. */
export function isOnlyForLinks(account: Entry, issuer: string): boolean {
  const types = typesOf(scopeOf(account, issuer)?.template);
  return types.length > 0 && types.every((type) => LINK_TYPES.includes(type));
}

const typesOf = (template: unknown): unknown[] => [membersOf(template)[TYPES] ?? []].flat();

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
    otherDeviceAccounts: () =>
      store
        .accounts(operator.name)
        .filter(({ token }) => token.subject !== account.token.subject)
        .filter(({ token }) =>
          signingKeys(token).some((key) => membersOf(key)["role"] === DEVICE_ROLE),
        )
        .map(({ name }) => name),
    async ensureUser(name) {
      if (!hasUser(name))
        await store.saveNewUsers(operator.name, account.name, [userIssuer(place, {}).create(name)]);
      return credsOf(place, store.user(operator.name, account.name, name));
    },
    ensureLimitedUser: (...args) => ensureLimitedUser(place, ...args),
    admits(login) {
      const text = decoratedJwt(login);
      const jwt = decodeWhole(crypto, text, keysIfKnown(account.token.keys, text));
      return jwt.ok && revokedAt(account, jwt.claims) === null;
    },
    deviceMay(name, action, subject) {
      const scope = signingKeys(account.token)
        .map(membersOf)
        .find(({ role }) => role === DEVICE_ROLE);
      const rules = membersOf(membersOf(scope?.["template"])[action === "publish" ? "pub" : "sub"]);
      const listOf = (list: string) =>
        texts(rules[list]).map((rule) => rule.replaceAll("{{name()}}", () => name));
      const covers = (rule: string): boolean => isTextSubset(subject, rule);
      const allow = listOf("allow");
      // Only a server can expand the other templates.
      const isAllowed =
        allow.length === 0 || allow.some((rule) => rule.includes("{{") || covers(rule));
      return isAllowed && !listOf("deny").some(covers);
    },
    devices: (names) => usersOf(place, names, DEVICE_ROLE),
  };
}

async function ensureLimitedUser(
  place: Place,
  name: string,
  { publish, subscribe }: Permissions,
  earlier: readonly Permissions[],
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
  if (!earlier.some((one) => isDeepStrictEqual(allowed, [one.publish, one.subscribe])))
    throw new CliError(`the user ${name} exists with other permissions: choose another name`);
  const { token } = user;
  const pub = { ...membersOf(token.nats["pub"]), allow: publish };
  // With its old date, a revoked user stays revoked.
  const jwt = resign(keyOf(store, account, token.issuer), token, { pub }, token.issuedAt);
  store.saveUser(operator.name, account.name, name, jwt);
  return credsOf(place, store.user(operator.name, account.name, name));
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
