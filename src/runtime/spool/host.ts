/** The spools' clock, log and scheduling, on the engine's port. */
import { FeaturePort, type Link, type LogLevel, type Millis } from "../../core/index.ts";
import type { SpoolHost } from "../../spool/index.ts";
import type { SpoolServer } from "./slot.ts";

const ignore = (): void => {};

export class ServerSpoolHost implements SpoolHost {
  readonly port: FeaturePort;
  /** Makes the spool that uses this host run before the next flush. */
  wake = ignore;
  /** A tab is often closed before the delay ends, and would then never report the discards. */
  readonly skipsExpiryDelay: boolean;
  readonly #server: SpoolServer;

  /** Each spool has a host of its own, and all of them share one port. */
  constructor(server: SpoolServer, port = new FeaturePort(server.engine, "a spool")) {
    this.#server = server;
    this.port = port;
    this.skipsExpiryDelay = server.sharesSpools === true;
  }

  /** A batch of input shares the engine's time, which saves a system call per message. */
  now(): Millis {
    const { engine, platform } = this.#server;
    return this.port.isInBatch ? engine.now : platform.clock.now();
  }

  date(): number {
    return this.#server.engine.world.date(this.now());
  }

  uptime(): Millis {
    return this.#server.platform.uptime?.() ?? 0;
  }

  random(): number {
    return this.#server.platform.random();
  }

  log(level: LogLevel, text: string): void {
    this.#server.log(level, "", text);
  }

  /** Closes a link whose messages could not be stored. */
  fail(link: Link): void {
    this.#server.engine.close(link, "Write Error");
  }

  defer(task: () => void): void {
    this.port.defer(this.#waking(task));
  }

  after(delay: Millis, task: () => void): () => void {
    const timer = this.port.timer(this.#waking(task));
    timer.set(this.#server.platform.clock.now() + delay);
    this.port.requestFlush();
    return () => timer.cancel();
  }

  #waking(task: () => void): () => void {
    return () => {
      this.wake();
      task();
    };
  }
}
