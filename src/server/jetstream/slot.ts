/** Starts and stops JetStream to match the options, also at a reload. */
import { FeatureSlot } from "../../runtime/feature-slot.ts";
import type { Options } from "../../config/index.ts";
import {
  type Engine,
  type LogLevel,
  messageOf,
  type Millis,
  type JsonObject,
} from "../../core/index.ts";
import type { StreamWatcher } from "../../jetstream/index.ts";
import type { Disk } from "../../storage/index.ts";
import type { OperatorMode } from "../accounts/operator.ts";
import { StartError } from "../../runtime/start-error.ts";
import type { JetStreamService } from "./service.ts";

export interface JetStreamServer {
  readonly engine: Engine;
  readonly options: Options;
  readonly isStopping: boolean;
  readonly jetstream: { readonly canStartFail: boolean };
  readonly platform: { readonly clock: { now(): Millis } };
  readonly authentication: { readonly operator: OperatorMode | null };
  readonly runs: { readonly possibleLoss: string };
  readonly roster: { refusedLogins(account: string): JsonObject[] };
  readonly streamWatcher: StreamWatcher | null;
  log(level: LogLevel, label: string, text: string): void;
  drive(work: () => void): void;
}

/**
 * Where file streams are kept if no `store_dir` is given. A test server gives a disk in memory.
 * With "none", a program's options may not turn JetStream on without a folder.
 */
export type DefaultStore = "state directory" | "broker's folder" | "memory" | "none" | Disk;

export class JetStreamSlot extends FeatureSlot {
  service: JetStreamService | null = null;
  /** True until the server has opened its ports. */
  canStartFail = true;
  /** Applies when JetStream starts. */
  defaultStore: DefaultStore;
  readonly #server: JetStreamServer;

  constructor(server: JetStreamServer, defaultStore: DefaultStore) {
    super();
    this.#server = server;
    this.defaultStore = defaultStore;
  }

  start(): Promise<void> {
    return this.inTurn(() => this.#follow());
  }

  serverStarted(): void {
    this.canStartFail = false;
    this.service?.declared?.applyPostponed();
  }

  /** The rest of the new configuration holds even if JetStream cannot start. */
  override async reloaded(): Promise<void> {
    await this.start().catch((error: unknown) => this.#server.log("warn", "", messageOf(error)));
  }

  async #follow(): Promise<void> {
    const { service } = this;
    if (this.isStopped) return;
    if (!this.#server.options.jetstream.enabled) {
      await service?.stop();
      this.service = null;
    } else if (service !== null) service.reloaded();
    else await this.#start();
  }

  async #start(): Promise<void> {
    const { JetStreamService } = await import("./service.ts");
    this.service = new JetStreamService(this.#server);
    try {
      await this.service.start(this.defaultStore);
    } catch (error) {
      // The storage may be open already, and would keep the folder locked.
      await this.service.stop();
      this.service = null;
      throw new StartError("STORE_FAILED", `Can't start JetStream: ${messageOf(error)}`, error);
    }
  }
}
