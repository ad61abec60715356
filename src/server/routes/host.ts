/** What the routes need of the server they belong to. */
import type { Options } from "../../config/index.ts";
import type { ClosedState, Engine, Link, LogLevel } from "../../core/index.ts";
import type { ConnectionHub } from "../../runtime/connection.ts";
import type { Listeners } from "../listen/listeners.ts";
import type { Platform } from "../../runtime/platform.ts";

export interface RoutesHost {
  readonly hub: ConnectionHub;
  readonly engine: Engine;
  readonly platform: Platform;
  readonly options: Options;
  readonly authentication: { readonly operator: object | null };
  readonly listeners: Listeners;
  readonly takesClients: boolean;
  log(level: LogLevel, label: string, text: string): void;
  tlsFailed(kind: "route" | "gateway", link: Link | null, where: string, error: unknown): void;
  closeLink(link: Link, reason: ClosedState): void;
  /** Runs `work` inside an engine call at the current time. */
  drive(work: () => void): void;
}
