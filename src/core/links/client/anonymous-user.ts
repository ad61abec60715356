/**
 * Builds the user record of a client on a server without authentication. The name that the client
 * claims appears only in logs and monitoring.
 */
import type { AcceptedUser, Credentials } from "../../contract/contract.ts";
import { shownUser } from "../../model/link/credentials.ts";

export function anonymousUser(claimed: Credentials | null): AcceptedUser {
  const { label, name } = claimedUser(claimed);
  return {
    ok: true,
    source: "anonymous",
    account: "$G",
    identity: "",
    label,
    permissions: null,
    limits: { maxPayload: -1, maxSubscriptions: -1 },
    expires: null,
    authorizedUser: name,
    jwt: "",
    issuerKey: "",
    nameTag: "",
    tags: [],
    proxyKey: "",
  };
}

function claimedUser(claimed: Credentials | null): { label: string; name: string } {
  if (claimed === null) return { label: "", name: "" };
  const { nkey, authToken } = claimed;
  const user = shownUser(claimed);
  if (nkey !== "") return { label: `nkey:${nkey}`, name: nkey };
  if (user !== "") return { label: `user:${user}`, name: user };
  return authToken === "" ? { label: "", name: "" } : { label: "token", name: "[REDACTED]" };
}
