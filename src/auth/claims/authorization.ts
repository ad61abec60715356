/** Reads and validates the response JWT of an auth callout service. */
import type { Millis } from "../../core/index.ts";
import { isKeyId } from "../keys/nkeys.ts";
import { error, timeIssues, type Issue } from "./validation-issues.ts";
import { ClaimsError, type CommonClaims, type Jwt } from "./jwt.ts";

export interface AuthorizationResponse extends CommonClaims {
  /** The user JWT. Exactly one of `jwt` and `error` is set. */
  readonly jwt: string;
  readonly error: string;
  readonly issuerAccount: string;
}

export function readAuthorizationResponse(jwt: Jwt): AuthorizationResponse {
  if (jwt.kind !== "authorization_response") {
    throw new ClaimsError("not an authorization request claim");
  }
  const { kind: _kind, version: _version, nats, ...common } = jwt;
  return { ...common, jwt: nats.jwt ?? "", error: nats.error ?? "" };
}

export function authorizationResponseIssues(
  response: AuthorizationResponse,
  now: Millis,
): readonly Issue[] {
  const { subject, audience, issuerAccount, jwt } = response;
  const issues: Issue[] = [];
  if (!isKeyId(subject, "user")) issues.push(error("Subject must be a user public key"));
  if (!isKeyId(audience, "server")) {
    issues.push(error("Audience must be a server public key"));
  }
  if (response.error === "" && jwt === "") issues.push(error("Error or Jwt is required"));
  if (response.error !== "" && jwt !== "") issues.push(error("Only Error or Jwt can be set"));
  if (issuerAccount !== "" && !isKeyId(issuerAccount, "account")) {
    issues.push(error("issuer_account is not an account public key"));
  }
  return [...issues, ...timeIssues(response, now)];
}
