/** `frond/fleet`: manages the devices of a fleet that lives in a hub's streams. */
export type {
  AuditGap,
  AuditRow,
  GapCause,
  UnknownCause,
  UnknownPeriod,
} from "../../fleet/contract/audit.ts";
export type { Problem, ProblemCode } from "../../fleet/contract/problems.ts";
export type {
  RequestRow,
  RequestState,
  StreamDevice,
  StreamFleet,
} from "../../fleet/contract/rows.ts";
export { credsAuthenticator, nkeyAuthenticator } from "../../platform/clients/authenticators.ts";
export type { FleetManagerOptions } from "./api.ts";
export type { AuditOptions } from "./audit/audit.ts";
export { FleetError, type FleetErrorCode } from "./errors.ts";
export type { InitOptions, InitReport, StreamReport } from "./init.ts";
export { FleetManager } from "./manager.ts";
export { AddError, type AddOptions, type AddReport, type ForgetReport } from "./members.ts";
export type { PruneOptions, PruneReport } from "./prune.ts";
export type { ResultsOptions } from "./requests/results.ts";
export type { RequestOptions, SentRequest } from "./requests/send.ts";
