/** What a device needs from its server. */
import type { Status } from "../contract/status.ts";
import type { DispatcherOwner } from "./dispatcher.ts";
import type { QueueHost } from "./queue.ts";

export interface DeviceHost extends QueueHost, DispatcherOwner {
  readonly name: string;
  maxPayload(): number;
  /** Whether the remote has `request_isolation`. */
  isIsolated(): boolean;
  /** The name of another cluster member that is the same device, or "". */
  twin(): string;
  status(): Status;
}
