/** `frond/fleet`: manages the devices of a fleet that lives in a hub's streams. */
export type { StreamDevice, StreamFleet } from "../contract/rows.ts";
export type { FleetManagerOptions } from "./api.ts";
export { FleetError, type FleetErrorCode } from "./errors.ts";
export type { InitOptions, InitReport, StreamReport } from "./init.ts";
export { FleetManager } from "./manager.ts";
export { AddError, type AddOptions, type AddReport, type ForgetReport } from "./members.ts";
