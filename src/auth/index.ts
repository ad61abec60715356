/** The exports of the authentication layer. */

export type { LoginOrigin, AuthLog, Crypto, MlDsa, SigningCrypto } from "./crypto.ts";
export * from "./admission.ts";
export { ConfigAuthenticator } from "./users/config-authenticator.ts";
export {
  OperatorAuthenticator,
  sentinelFault,
  type OperatorAuthOptions,
} from "./operator/operator-authenticator.ts";
export {
  OLDER_JWT,
  OperatorAccounts,
  type AccountChanged,
  type AccountLookup,
  type LoadedAccount,
  type OperatorTrust,
} from "./operator/operator-accounts.ts";
export * from "./callout/auth-callout.ts";
export { encodeBase64Url } from "../core/bytes/base64.ts";
export { CALLOUT_SUBJECT, withDefaults, withCalloutDenied } from "./callout/callout-denials.ts";
export { CurveKey, loadSealing } from "./keys/curve-key.ts";
export * from "./operator/claims-service.ts";
export * from "./keys/algorithms.ts";
export * from "./keys/creds.ts";
export * from "./keys/key-pair.ts";
export { idAmong, type KeysById, principalOf } from "./claims/ml-dsa-claims.ts";
export * from "./operator/jwt-store.ts";
export * from "./operator/lookup-answers.ts";
export * from "./keys/nkeys.ts";
export { subjectNames } from "./users/distinguished-name.ts";
export { checkPassword } from "./users/passwords.ts";
export * from "./operator/resolver.ts";
export * from "./operator/saved-revocations.ts";
export * from "./operator/user-grant.ts";
export * from "./users/users.ts";
export * from "./claims/account.ts";
export * from "./claims/account-check.ts";
export * from "./claims/account-view.ts";
export * from "./claims/activation.ts";
export { isBlocking } from "./claims/validation-issues.ts";
export * from "./claims/operator.ts";
export {
  decodeAs,
  decodeWhole,
  encodeJwt,
  keysIfKnown,
  rememberSigned,
  peekClaims,
  VERIFIED_LATER,
  type Decoded,
  type Jwt,
  type WholeJwt,
} from "./claims/jwt.ts";
export { readUser } from "./claims/user.ts";
export { sweeper } from "./abandoned-logins.ts";
