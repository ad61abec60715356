/** JetStream: streams and consumers as deterministic state machines above the core. */

export { API_LEVEL } from "./constants.ts";
export { ApiError, apiError } from "./errors.ts";
export { Outbound } from "./host.ts";
export type { Bus, Closable, Handler, Host, Inbound, Target, Timer } from "./host.ts";
export { memoryStorage, openStorage } from "./open-storage.ts";
