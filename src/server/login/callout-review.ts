/** Closes the links of an auth callout's users when the server's own checks would now refuse their login. */
import { type CalloutAuthenticator, grantOf } from "../../auth/index.ts";
import type { AuthRequest, Engine, Link, RefusedUser, Task } from "../../core/index.ts";
import { clientAuthRequest } from "../../core/links/client/login.ts";
import { onEngine } from "../../runtime/background-errors.ts";
import { guarded } from "../../core/runtime/guard.ts";

interface ReviewHost {
  readonly engine: Engine;
  afterCall(): void;
}

const referralOf = ({ user }: Link) => (user === null ? undefined : grantOf(user)?.referral);

export function reviewLink(host: ReviewHost, callout: CalloutAuthenticator, link: Link): void {
  const { engine } = host;
  const referral = referralOf(link);
  if (referral === undefined || link.state !== "active") return;
  const end = (refusal: RefusedUser | null): void => {
    // A later CONNECT gets its own verdict.
    if (link.state !== "active" || referralOf(link) !== referral) return;
    if (refusal === null) engine.close(link, "Client Closed");
    else refuseOpenLink(engine, link, refusal);
  };
  const request = requestOf(engine, link);
  const ended = onEngine(host, guarded(request, "a login", end));
  guarded(request, "a login", () => callout.review(request, referral, ended))();
}

/** Reviews the links that an account's callout has admitted, in whichever account they are. */
export function* reviewLinksOf(
  host: ReviewHost,
  callout: CalloutAuthenticator,
  account: string,
): Task {
  const links = [...host.engine.links.values()];
  for (const link of links.filter((each) => referralOf(each)?.from === account)) {
    reviewLink(host, callout, link);
    yield;
  }
}

/** Closes a client or a leaf node as a failed check after a reload does. */
export function refuseOpenLink(engine: Engine, link: Link, refusal: RefusedUser): void {
  if (link.leaf === null) engine.protocols.client.decided(link, refusal);
  else engine.refuse(link, "authorization");
}

function requestOf(engine: Engine, link: Link): AuthRequest {
  const request = clientAuthRequest(engine, link);
  if (link.leaf === null) return request;
  const connectionType = link.connectionType === "LEAFNODE_WS" ? "LEAFNODE_WS" : "LEAFNODE";
  return { ...request, kind: "leaf", connectionType, isAttached: link.leaf.isAttached };
}
