/**
 * Lame duck mode: closes the listeners and tells clients to move. After the grace period it closes
 * the connections one by one over the remaining duration, and then stops the server.
 */
import {
  KIND_CLIENT,
  KIND_LEAF,
  type Link,
  type ClosedState,
  type Engine,
  type LogLevel,
} from "../core/index.ts";
import { sendInfoToClients } from "./announce-info.ts";
import { Timer } from "../runtime/timer.ts";
import type { Options } from "../config/index.ts";
import type { LeafRemotes } from "../runtime/remotes/leaf-remotes.ts";
import type { Routes } from "./routes/routes.ts";
import type { System } from "./system/system.ts";

/** What lame duck mode needs of its server. */
interface LameDuckHost {
  readonly options: Options;
  readonly engine: Engine;
  readonly remotes: LeafRemotes;
  readonly routes: Routes;
  readonly system: System;
  log(level: LogLevel, label: string, text: string): void;
  drive(work: () => void): void;
  closeAcceptors(): Promise<void>;
  closeLink(link: Link, reason: ClosedState): void;
  stop(): Promise<void>;
}

const MAX_CLOSE_INTERVAL = 1000;

export class LameDuck {
  readonly #server: LameDuckHost;
  #running: Promise<void> | null = null;
  readonly #timer = new Timer(() => this.#wake?.());
  #wake: (() => void) | null = null;
  #cancelled = false;

  constructor(server: LameDuckHost) {
    this.#server = server;
  }

  run(): Promise<void> {
    this.#running ??= this.#run();
    return this.#running;
  }

  cancel(): void {
    this.#cancelled = true;
    this.#timer.cancel();
    this.#wake?.();
  }

  async #run(): Promise<void> {
    const server = this.#server;
    server.log("notice", "", "Entering lame duck mode, stop accepting new clients");
    server.system.events.lameDuck();
    server.engine.output.lameDuck = true;
    await server.closeAcceptors();
    for (const remote of server.remotes.all) remote.pauseDialling();
    server.routes.lameDuck();
    if (this.#links().length > 0) {
      server.drive(() => sendInfoToClients(server.engine, true));
      const { lameDuckGracePeriod: grace, lameDuckDuration: duration } = server.options;
      await this.#sleep(grace);
      if (!this.#cancelled) server.log("notice", "", "Closing existing clients");
      await this.#closeAll(Math.max(0, duration - grace));
    }
    if (!this.#cancelled) await server.stop();
  }

  async #closeAll(time: number): Promise<void> {
    const shuffled = this.#links().sort(() => Math.random() - 0.5);
    // The links to hubs close last, because they carry the messages of the others.
    const rank = ({ leaf }: Link): number => Number(leaf?.isSpoke === true);
    const links = shuffled.sort((a, b) => rank(a) - rank(b));
    const between = Math.min(links.length === 0 ? 0 : time / links.length, MAX_CLOSE_INTERVAL);
    for (const link of links) {
      if (this.#cancelled) return;
      this.#server.closeLink(link, "Server Shutdown");
      await this.#sleep(between / 2 + (Math.random() * between) / 2);
    }
  }

  #links(): Link[] {
    return [...this.#server.engine.links.values()].filter(
      (link) => link.kind === KIND_CLIENT || link.kind === KIND_LEAF,
    );
  }

  #sleep(ms: number): Promise<void> {
    if (this.#cancelled) return Promise.resolve();
    return new Promise((resolve) => {
      this.#wake = resolve;
      this.#timer.after(ms);
    });
  }
}
