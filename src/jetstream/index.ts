/** JetStream: streams and consumers as deterministic state machines above the core. */

export type { JetStreamAccount } from "./account.ts";
export type { ApiRequest } from "./api/call.ts";
export { API_LEVEL } from "./constants.ts";
export { ApiError } from "./errors.ts";
export { Outbound } from "./host.ts";
export type { Bus, Closable, Handler, Host, Inbound, Target, Timer } from "./host.ts";
export { memoryStorage, occupiedBytes, openStorage } from "./open-storage.ts";
export { JetStream } from "./jetstream.ts";
export { DEFAULT_OPTIONS, NO_ACCOUNT_LIMITS } from "./options.ts";
export type { AccountLimits, JetStreamOptions, TieredLimits } from "./options.ts";
export type { StreamWatcher } from "./stream/attachments.ts";
export type { Stream } from "./stream/stream.ts";
export { headerOf } from "./headers.ts";
export { copyOfMessage, replyOf, send, subjectOf, waitingSize } from "./messaging.ts";
export type { StreamStorage } from "./store/index.ts";
