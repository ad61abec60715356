/** JetStream: streams and consumers as deterministic state machines above the core. */

export { API_LEVEL } from "./constants.ts";
