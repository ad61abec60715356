/**
 * How a remote presents its token. nats-server logs the user name of a refused login, so it gets the
 * token only in `auth_token`. A hub that expects it as the user name needs `token_as_user: true`.
 */
import type { LeafRemoteOptions } from "../../config/index.ts";
import type { Credentials, Link } from "../../core/index.ts";
import { atLeast } from "../../core/protocol/versions.ts";

/** An older hub can bind a leaf node without a user name to its global account, even if it has users. */
const REFUSES_NAMELESS = "2.15.0";

export const TOKEN_ADVICE =
  'the hub refused the token (Authorization Violation). If it is a user name, write "NAME:@" before the host in the URL, or set token_as_user: true';

/** Frond never shows a user name that equals the token, so by default a Frond hub gets both fields. */
export const hidesToken = ({ tokenAsUser }: LeafRemoteOptions, isFrondHub: boolean): boolean =>
  !(tokenAsUser ?? isFrondHub);

/** `given` has the token in both fields. */
export function withoutTokenAsUser(
  given: Partial<Credentials>,
  link: Link | null,
): Partial<Credentials> {
  const isCurrent = atLeast(link?.leaf?.peerVersion ?? "", REFUSES_NAMELESS);
  return { ...given, user: isCurrent ? "" : "[REDACTED]" };
}
