/** Runs the tasks and timers of spools inside calls of the engine, just before it flushes. */
import { type LogLevel, type Millis, stackOf } from "../../core/index.ts";
import type { SpoolHost } from "../../spool/index.ts";
import { queueMicrotask } from "../../transports/timers.ts";
import { Timer } from "../timer.ts";
import type { SpoolServer } from "./slot.ts";

export class ServerSpoolHost implements SpoolHost {
  readonly #server: SpoolServer;
  #tasks: (() => void)[] = [];
  #isRunning = false;
  #isAwake = false;

  constructor(server: SpoolServer) {
    this.#server = server;
  }

  /** A batch of input shares the engine's time, which saves a system call per message. */
  now(): Millis {
    const { engine, platform } = this.#server;
    return this.#isRunning || engine.scheduler.current !== null ? engine.now : platform.clock.now();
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
    this.#tasks.push(task);
    // A flush follows the input of a link in any case.
    if (this.#isRunning || this.#isAwake || this.#server.engine.scheduler.current !== null) return;
    this.#isAwake = true;
    queueMicrotask(() => {
      this.#isAwake = false;
      this.#server.drive(() => {});
    });
  }

  after(delay: Millis, task: () => void): () => void {
    const fire = (): void => this.#server.drive(() => this.#tasks.push(task));
    const timer = new Timer(fire, { clock: this.#server.platform.clock });
    if (delay === 0) timer.soon();
    else timer.after(delay);
    return () => {
      timer.cancel();
      this.#tasks = this.#tasks.filter((other) => other !== task);
    };
  }

  /** Runs the waiting tasks, then `work`, and again for as long as that adds tasks. */
  run(work: () => void): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    try {
      do {
        for (let task = this.#tasks.shift(); task !== undefined; task = this.#tasks.shift()) task();
        work();
      } while (this.#tasks.length > 0);
    } catch (error) {
      this.log("error", `Internal error in a spool: ${stackOf(error)}`);
    }
    this.#isRunning = false;
  }
}
