/**
 * Adds deny rules that hide callout requests and responses from the users of the callout account.
 */
import type { AcceptedUser, Permissions } from "../../core/index.ts";
import { grantOf } from "../operator/user-grant.ts";

/** The subject on which a callout service receives requests. */
export const CALLOUT_SUBJECT = "$SYS.REQ.USER.AUTH";
/** The reply subjects of callout requests. */
const REPLIES = "$SYS._INBOX.>";

/** The "service" role may receive and answer callout requests. A "user" may do neither. */
export type CalloutRole = "service" | "user";

const ANYTHING = { allow: null, deny: [] };

function denying(permissions: Permissions | null, role: CalloutRole): Permissions {
  const { publish, subscribe, responses } = permissions ?? {
    publish: ANYTHING,
    subscribe: ANYTHING,
    responses: null,
  };
  if (role === "service") {
    return {
      subscribe,
      responses,
      publish: { ...publish, deny: [...publish.deny, CALLOUT_SUBJECT] },
    };
  }
  const denied = [CALLOUT_SUBJECT, REPLIES];
  return {
    responses,
    publish: { ...publish, deny: [...publish.deny, ...denied] },
    subscribe: { ...subscribe, deny: [...subscribe.deny, ...denied] },
  };
}

/** Returns the user with the callout deny rules for its role added. */
export function withCalloutDenied(user: AcceptedUser, role: CalloutRole): AcceptedUser {
  const grant = grantOf(user);
  const permissions = denying(user.permissions, role);
  const kept = { ...user, permissions };
  return grant === null ? kept : Object.assign(kept, { grant: { ...grant, withheld: role } });
}

/** Applies changed account default permissions to a user, keeping its callout deny rules. */
export function withDefaults(user: AcceptedUser, permissions: Permissions | null): AcceptedUser {
  const role = grantOf(user)?.withheld ?? null;
  return { ...user, permissions: role === null ? permissions : denying(permissions, role) };
}
