/** Tells whether a user who is no longer connected has been removed, revoked or restricted. */
import { evictionBy, grantOf, type OperatorAccounts, withDefaults } from "../../auth/index.ts";
import { collectUsers } from "../../auth/users/users.ts";
import type { Options } from "../../config/index.ts";
import type { AcceptedUser, Link } from "../../core/index.ts";
import type { LoginCheck } from "../../mqtt/index.ts";
import { authOptions } from "../login/auth-options.ts";
import { hasAccount } from "../login/callout.ts";
import type { MqttServer } from "./slot.ts";

type Users = ReturnType<typeof collectUsers>["users"];

const usersByOptions = new WeakMap<Options, Users>();

export function listedUsers(options: Options): Users {
  const users = usersByOptions.getOrInsertComputed(
    options,
    () => collectUsers(authOptions(options, "")).users,
  );
  return users;
}

/**
 * See `MqttHost.watchLogin`. The credentials are not kept, so an auth callout or a program's
 * `authenticate` is not asked again: their users stay valid while their account does.
 */
export function watchLogin(server: MqttServer, { user, connectionType }: Link): LoginCheck {
  const { engine, authentication } = server;
  if (user === null) return () => null;
  if (authentication.operator !== null) return watchClaims(authentication.operator.accounts, user);
  const name = user.identity.replace(/^user:/, "");
  const isListed =
    user.source !== "hook" && user.source !== "callout" && listedUsers(server.options).has(name);
  const single = singleLogin(server.options);
  const wasOpen = !engine.authenticator.required(connectionType);
  return () => {
    const { options } = server;
    if (!hasAccount(options, engine.options.systemAccount, user.account)) return null;
    if (!engine.authenticator.required(connectionType)) return user;
    if (!isListed) return wasOpen || singleLogin(options) !== single ? null : user;
    const listed = listedUsers(options).get(name);
    return listed?.account === user.account ? { ...user, permissions: listed.permissions } : null;
  };
}

/** The one token or user name that admits MQTT clients, if there is one. */
function singleLogin({ mqtt, authorization }: Options): string {
  const own = mqtt?.authorization;
  return own?.token || own?.user || authorization?.token || authorization?.user || "";
}

function watchClaims(accounts: OperatorAccounts, user: AcceptedUser): LoginCheck {
  const before = accounts.loaded(user.account);
  const grant = grantOf(user);
  return () => {
    const now = accounts.loaded(user.account);
    if (before === null || now === null || accounts.isExpired(now)) return null;
    if (grant === null || now === before) return user;
    if (evictionBy(grant, before.claims, now.claims, now.signers)) return null;
    return grant.defaulted ? withDefaults(user, now.view.defaultPermissions) : user;
  };
}
