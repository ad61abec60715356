/**
 * A server's place for JetStream. The code of JetStream is loaded when an option first enables it,
 * so other servers start no slower.
 */
import type { Options } from "../../config/index.ts";
import { type Engine, type LogLevel, messageOf, type Millis } from "../../core/index.ts";
import type { StreamWatcher } from "../../jetstream/index.ts";
import type { OperatorMode } from "../accounts/operator.ts";
import { StartError } from "../start-error.ts";
import type { JetStreamService } from "./service.ts";

export interface JetStreamServer {
  readonly engine: Engine;
  readonly options: Options;
  readonly platform: { readonly clock: { now(): Millis } };
  readonly authentication: { readonly operator: OperatorMode | null };
  readonly streamWatcher: StreamWatcher | null;
  log(level: LogLevel, label: string, text: string): void;
  drive(work: () => void): void;
}

/** Where file streams are kept if no `store_dir` is given. */
export type DefaultStore = "temporary folder" | "memory";

export class JetStreamSlot {
  /** Null while JetStream is not running. */
  service: JetStreamService | null = null;
  readonly #server: JetStreamServer;
  readonly #defaultStore: DefaultStore;
  /** Starts and stops happen one after the other. */
  #lastChange: Promise<unknown> = Promise.resolve();
  #isStopped = false;

  constructor(server: JetStreamServer, defaultStore: DefaultStore) {
    this.#server = server;
    this.#defaultStore = defaultStore;
  }

  /** Starts, stops or reconfigures JetStream to match the options. Rejects with a StartError. */
  follow(): Promise<void> {
    const change = this.#lastChange.then(() => this.#follow());
    this.#lastChange = change.catch(() => {});
    return change;
  }

  /** After a reload. The rest of the new configuration holds even if JetStream cannot start. */
  async reloaded(): Promise<void> {
    await this.follow().catch((error: unknown) => this.#server.log("warn", "", messageOf(error)));
  }

  /** Resolves when all data is on the disk and the folder is unlocked. */
  stop(): Promise<void> {
    this.#isStopped = true;
    return this.follow();
  }

  async #follow(): Promise<void> {
    const { service } = this;
    if (this.#isStopped || !this.#server.options.jetstream.enabled) {
      await service?.stop();
      this.service = null;
    } else if (service !== null) service.reloaded();
    else await this.#start();
  }

  async #start(): Promise<void> {
    const { JetStreamService } = await import("./service.ts");
    this.service = new JetStreamService(this.#server);
    try {
      await this.service.start(this.#defaultStore);
    } catch (error) {
      this.service = null;
      throw new StartError("STORE_FAILED", `Can't start JetStream: ${messageOf(error)}`, error);
    }
  }
}
