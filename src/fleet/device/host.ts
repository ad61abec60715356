/** What a device needs from its server. */
import type { Readings } from "../audit/audits.ts";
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
  /** Null without a spool. */
  readings(): Readings | null;
  /** Whether the remote's spool has `timestamp`, and has not had its clock checked. */
  needsHubTime(): boolean;
  /** Extends that spool's wait for the hub's time, or makes it short again. */
  expectHubTime(isExpected: boolean): void;
  isTimeWaitExtended(): boolean;
  hubTimeMeasured(hubTime: HubTime): void;
}
