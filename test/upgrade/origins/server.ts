/** A server's process, which can be restarted and frozen, and clients of it. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, type NatsConnection } from "@nats-io/transport-node";

/** For a start or a stop, in milliseconds. */
const TIMEOUT = 60_000;

const running = new Set<ChildProcess>();
process.on("exit", () => {
  for (const child of running) child.kill("SIGKILL");
});

export interface Ports {
  readonly client: number;
  readonly leaf: number;
  readonly route: number;
}

export class ServerProcess {
  readonly name: string;
  readonly ports: Ports;
  readonly log: string[] = [];
  /** Set once the process has ended without being told to, or has neither started nor stopped in time. */
  hasFailed = false;
  readonly #command: readonly string[];
  readonly #dir: string;
  #child: ChildProcess | null = null;
  /** Overlapping faults of one process take turns. */
  #turn: Promise<void> = Promise.resolve();
  #isClosed = false;

  constructor(name: string, command: readonly string[], parent: string, ports: Ports) {
    this.name = name;
    this.ports = ports;
    this.#command = command;
    this.#dir = join(parent, name);
  }

  async start(config: string): Promise<void> {
    mkdirSync(this.#dir);
    const head = `server_name: ${this.name}\nlisten: "127.0.0.1:${this.ports.client}"\n`;
    writeFileSync(join(this.#dir, "server.conf"), head + config);
    await this.#spawn();
  }

  copyStore(): Promise<void> {
    return this.restart("SIGTERM", 0, () =>
      cpSync(this.#dir, `${this.#dir}.copy`, { recursive: true }),
    );
  }

  restoreStore(): Promise<void> {
    return this.restart("SIGTERM", 0, () => {
      rmSync(this.#dir, { recursive: true });
      renameSync(`${this.#dir}.copy`, this.#dir);
    });
  }

  restart(signal: NodeJS.Signals, seconds: number, meanwhile = (): void => {}): Promise<void> {
    return (this.#turn = this.#turn.then(async () => {
      await this.#stop(signal);
      if (!this.#isClosed) meanwhile();
      await sleep(seconds * 1000);
      await this.#spawn();
    }));
  }

  freeze(seconds: number): Promise<void> {
    return (this.#turn = this.#turn.then(async () => {
      this.#child?.kill("SIGSTOP");
      await sleep(seconds * 1000);
      this.#child?.kill("SIGCONT");
    }));
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.#stop("SIGKILL");
  }

  #spawn(): Promise<void> {
    if (this.#isClosed) return Promise.resolve();
    // This process carries every line and times the faults, so it must get the CPU before the servers.
    const args = ["-n", "5", ...this.#command, "-c", "server.conf"];
    const child = spawn("nice", args, { cwd: this.#dir, stdio: ["ignore", "ignore", "pipe"] });
    this.#child = child;
    running.add(child);
    const timer = this.#killLater(child);
    return new Promise((resolve, reject) => {
      createInterface(child.stderr).on("line", (line) => {
        this.log.push(line);
        if (!line.includes("Server is ready")) return;
        clearTimeout(timer);
        resolve();
      });
      child.on("exit", () => {
        clearTimeout(timer);
        running.delete(child);
      });
      child.on("close", () => {
        if (this.#child === child) this.hasFailed = true;
        reject(new Error(`${this.name} ended at its start: ${this.log.slice(-3).join("\n")}`));
      });
    });
  }

  async #stop(signal: NodeJS.Signals): Promise<void> {
    const child = this.#child;
    this.#child = null;
    if (child === null || !running.has(child)) return;
    child.kill(signal);
    const timer = this.#killLater(child);
    await once(child, "exit");
    clearTimeout(timer);
  }

  #killLater(child: ChildProcess): NodeJS.Timeout {
    return setTimeout(() => {
      this.hasFailed = true;
      child.kill("SIGKILL");
    }, TIMEOUT);
  }
}

/** A client that passes no faulty line, and follows its servers through restarts. */
export function clientOf(servers: readonly ServerProcess[]): Promise<NatsConnection> {
  return connect({
    servers: servers.map(({ ports }) => `127.0.0.1:${ports.client}`),
    noRandomize: true,
    ignoreClusterUpdates: true,
    maxReconnectAttempts: -1,
    reconnectTimeWait: 200,
    noAsyncTraces: true,
  });
}
