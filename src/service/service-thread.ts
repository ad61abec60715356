/** Starts, reloads and stops the worker thread that runs the account service. */
import { Worker } from "node:worker_threads";
import { openPort } from "../platform/clients/thread-port.ts";
import type { FrondServer } from "../server/server.ts";
import type { ServiceLog } from "./store/account-store.ts";
import type {
  WorkerCommand,
  WorkerMessage,
  ServiceWork,
  SignedToken,
  TokenTaken,
} from "./service-worker.ts";

export interface ServiceThreadOptions {
  /** The service's folder. */
  readonly dir: string;
  /** A hub in this process, which may still be starting, or the URL of another one. */
  readonly hub: Promise<FrondServer> | string;
  readonly log: ServiceLog;
  /** Called if the worker ends unexpectedly. */
  readonly crashed: (error: Error) => void;
}

interface Waiting {
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

export class ServiceThread {
  readonly #worker: Worker;
  /** Pending commands by id, so that a stop need not wait for a long reload. */
  readonly #waiting = new Map<number, Waiting>();
  #lastCommand = 0;
  #fault: Error | null = null;
  /** False during the start and the stop, whose callers get the fault instead. */
  #isRunning = false;
  #ending: Promise<void> | null = null;

  private constructor({ dir, hub, log, crashed }: ServiceThreadOptions) {
    const workerData: ServiceWork = { dir, hubUrl: typeof hub === "string" ? hub : null };
    // Requests retain little memory; a larger heap would only fill up before V8 collects it.
    this.#worker = new Worker(new URL("service-worker.js", import.meta.url), {
      workerData,
      resourceLimits: { maxYoungGenerationSizeMb: 24 },
    });
    this.#worker.on("message", (message: WorkerMessage) => {
      if ("log" in message) log(...message.log);
      else if ("done" in message) this.#done(message.done, message.error);
      else if (typeof hub !== "string")
        void hub.then(
          (server) => {
            if ("hub" in message) openPort(server, message.hub);
            else this.#handOver(server, message.token);
          },
          () => {},
        );
    });
    const ended = (error: Error): void => {
      if (this.#fault !== null) return;
      this.#fault = error;
      for (const id of this.#waiting.keys()) this.#done(id, error);
      if (this.#isRunning) crashed(error);
    };
    this.#worker.on("error", ended);
    this.#worker.on("exit", (code) =>
      ended(new Error(`the account service's thread has exited with code ${code}`)),
    );
  }

  /** Resolves when the service answers requests. Rejects if it cannot start. */
  static async start(options: ServiceThreadOptions): Promise<ServiceThread> {
    const thread = new ServiceThread(options);
    try {
      await Promise.all([thread.#command("start"), options.hub]);
      if (thread.#fault !== null) throw thread.#fault;
    } catch (error) {
      await thread.#worker.terminate();
      throw error;
    }
    thread.#isRunning = true;
    return thread;
  }

  /** Reads the folder again; a broken one changes nothing. */
  reload(): Promise<void> {
    return this.#command("reload");
  }

  /** Repeated calls return the same promise. */
  stop(): Promise<void> {
    this.#ending ??= this.#end();
    return this.#ending;
  }

  async #end(): Promise<void> {
    this.#isRunning = false;
    if (this.#fault === null) await this.#command("stop");
    await this.#worker.terminate();
  }

  #handOver(server: FrondServer, { id, account, jwt, expires }: SignedToken): void {
    const { operator } = server.authentication;
    const taken = operator?.takeSigned(account, jwt, expires) ?? false;
    this.#worker.postMessage({ token: id, taken } satisfies TokenTaken);
  }

  #done(id: number, error: Error | null): void {
    const waiting = this.#waiting.get(id);
    this.#waiting.delete(id);
    if (error === null) waiting?.resolve();
    else waiting?.reject(error);
  }

  #command(what: WorkerCommand["what"]): Promise<void> {
    if (this.#fault !== null) return Promise.reject(this.#fault);
    return new Promise((resolve, reject) => {
      const id = ++this.#lastCommand;
      this.#waiting.set(id, { resolve, reject });
      this.#worker.postMessage({ id, what } satisfies WorkerCommand);
    });
  }
}
