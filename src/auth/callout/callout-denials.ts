/** What the users of an account may not touch when an auth callout's service listens there. */
import type { AcceptedUser, Permissions } from "../../core/index.ts";
import { grantOf } from "../operator/user-grant.ts";

/** The subject that services listen to in their account. */
export const CALLOUT_SUBJECT = "$SYS.REQ.USER.AUTH";
/** Where their answers go. */
const REPLIES = "$SYS._INBOX.>";

/** The service's own user gets the questions and answers them; all others see neither. */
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

/** The user without the right to take part in the callout of its account. */
export function withhold(user: AcceptedUser, role: CalloutRole): AcceptedUser {
  const grant = grantOf(user);
  const permissions = denying(user.permissions, role);
  const kept = { ...user, permissions };
  return grant === null ? kept : Object.assign(kept, { grant: { ...grant, withheld: role } });
}

/** The user when the default permissions of its account have changed. */
export function withDefaults(user: AcceptedUser, permissions: Permissions | null): AcceptedUser {
  const role = grantOf(user)?.withheld ?? null;
  return { ...user, permissions: role === null ? permissions : denying(permissions, role) };
}
