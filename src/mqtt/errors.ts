/** The failures of the JetStream that holds the MQTT state. */
import { ExpectedError } from "../core/index.ts";

/** JetStream refused a request, or did not answer in time. */
export class StoreError extends ExpectedError {}

/** JetStream refused a consumer or a write, as it does at a limit or on a full disk. */
export class StoreFull extends StoreError {}
