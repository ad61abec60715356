/** The spools' clock, log and scheduling, on the engine's port. */
import { FeaturePort, type LogLevel, type Millis } from "../../core/index.ts";
import type { SpoolHost } from "../../spool/index.ts";
import type { SpoolServer } from "./slot.ts";

export class ServerSpoolHost implements SpoolHost {
  readonly port: FeaturePort;
  readonly #server: SpoolServer;

  constructor(server: SpoolServer) {
    this.#server = server;
    this.port = new FeaturePort(server.engine, "a spool");
  }

  /** A batch of input shares the engine's time, which saves a system call per message. */
  now(): Millis {
    const { engine, platform } = this.#server;
    return this.port.isInBatch ? engine.now : platform.clock.now();
  }

  date(): number {
    return this.#server.engine.world.date(this.now());
  }

  random(): number {
    return this.#server.platform.random();
  }

  log(level: LogLevel, text: string): void {
    this.#server.log(level, "", text);
  }

  defer(task: () => void): void {
    this.port.defer(task);
  }

  after(delay: Millis, task: () => void): () => void {
    const timer = this.port.timer(task);
    timer.set(this.#server.platform.clock.now() + delay);
    this.port.requestFlush();
    return () => timer.cancel();
  }
}
