/** What the dashboard needs of its server. */
import type { AdmissionTable } from "../../auth/index.ts";
import type { Options } from "../../config/index.ts";
import type { Engine, Link, LinkPlace, LogLevel } from "../../core/index.ts";
import type { MonitorState } from "../../monitoring/index.ts";
import type { Connection, ConnectionHub } from "../../runtime/connection.ts";
import type { ServerPlatform } from "../../platform/platform.ts";
import type { Events } from "../../runtime/program/events.ts";
import type { LeafRemotes } from "../../runtime/remotes/leaf-remotes.ts";
import type { FleetSlot } from "../fleet/slot.ts";
import type { RosterSlot } from "../roster/slot.ts";
import type { Slices } from "../sliced-tasks.ts";
import type { SpoolSlot } from "../../runtime/spool/slot.ts";

export interface DashboardHost {
  readonly options: Options;
  readonly authentication: { readonly admissions: AdmissionTable };
  readonly engine: Engine;
  readonly platform: ServerPlatform;
  readonly slices: Slices;
  readonly events: Events;
  readonly remotes: LeafRemotes;
  readonly spools: SpoolSlot;
  readonly fleet: FleetSlot;
  readonly roster: RosterSlot;
  readonly isStopping: boolean;
  readonly hub: ConnectionHub;
  openLink(kind: "client", connection: Connection, place: LinkPlace): Link;
  monitorState(): MonitorState;
  log(level: LogLevel, label: string, text: string): void;
  /** Runs `work` inside an engine call. */
  drive(work: () => void): void;
}
