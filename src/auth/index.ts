export type { Asker, AuthLog, Crypto } from "./crypto.ts";
export { ConfigAuthenticator } from "./config-authenticator.ts";
export {
  OperatorAuthenticator,
  sentinelFault,
  type OperatorAuthOptions,
} from "./operator-authenticator.ts";
export {
  OperatorAccounts,
  type AccountChanged,
  type AccountLookup,
  type LoadedAccount,
  type OperatorTrust,
} from "./operator-accounts.ts";
export * from "./auth-callout.ts";
export * from "./base64.ts";
export { CALLOUT_SUBJECT, withDefaults, withhold } from "./callout-denials.ts";
export { CurveKey, loadSealing } from "./curve-key.ts";
export * from "./claims-service.ts";
export * from "./creds.ts";
export * from "./jwt-store.ts";
export * from "./nkeys.ts";
export { checkPassword } from "./passwords.ts";
export * from "./resolver.ts";
export * from "./user-grant.ts";
export * from "./users.ts";
export * from "./claims/account.ts";
export * from "./claims/account-check.ts";
export * from "./claims/account-view.ts";
export * from "./claims/activation.ts";
export { isBlocking } from "./claims/issues.ts";
export { partyAt } from "./claims/networks.ts";
export * from "./claims/operator.ts";
export {
  decodeAs,
  decodeWhole,
  encodeToken,
  rememberSigned,
  stated,
  type Decoded,
  type Token,
  type WholeToken,
} from "./claims/token.ts";
export { readUser } from "./claims/user.ts";
export { sweeper } from "./sweeper.ts";
