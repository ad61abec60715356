/** What a device needs from its server. */
import type { Status } from "../contract/status.ts";
import type { DispatcherOwner } from "./dispatcher.ts";
import type { QueueHost } from "./queue.ts";
import type { HubTime } from "./receipt-timer.ts";
import type { SizeLimitHost } from "./size-limit.ts";

export interface DeviceHost extends QueueHost, DispatcherOwner, SizeLimitHost {
  /** Whether the remote has `request_isolation`. */
  isIsolated(): boolean;
  /** The name of another cluster member that is the same device, or "". */
  twin(): string;
  status(): Status;
  /** Whether the remote's spool has `timestamp`, and has not had its clock checked. */
  needsHubTime(): boolean;
  /** That spool's wait for the hub's time. */
  timeWait(): { readonly isExtended: boolean; extend(): void } | undefined;
  hubTimeMeasured(hubTime: HubTime): void;
}
