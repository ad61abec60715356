/** JetStream on an in-memory host with virtual time. */

export { API_LEVEL } from "../../src/jetstream/index.ts";
