/**
 * A server's place for the dashboard. The dashboard's code is loaded by the first request for it,
 * or by `keep_history`, so other servers neither load nor run it.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import { inBackground } from "../../background-errors.ts";
import type { Dashboard } from "./dashboard.ts";
import type { DashboardHost } from "./host.ts";

export class DashboardSlot {
  readonly #host: DashboardHost;
  #loaded: Promise<Dashboard> | null = null;

  constructor(host: DashboardHost) {
    this.#host = host;
  }

  /**
   * Answers a request if `path` is `/ui` or below it, and returns false otherwise. `path` has no
   * query and no base path.
   */
  serve(path: string, request: IncomingMessage, response: ServerResponse): boolean {
    if (!isDashboardPath(path) || this.#host.options.ui.maxPages === 0) return false;
    const rest = path.slice("/ui".length);
    const work = this.#load().then((dashboard) => dashboard.serve(rest, request, response));
    this.#inBackground(work, () => response.destroy());
    return true;
  }

  /** Call this at the start and after each reload. */
  applyOptions(): void {
    if (this.#host.options.ui.keepHistory)
      this.#inBackground(this.#load().then((dashboard) => dashboard.record()));
  }

  stop(): void {
    if (this.#loaded !== null) this.#inBackground(this.#loaded.then((one) => one.stop()));
  }

  #load(): Promise<Dashboard> {
    this.#loaded ??= import("./dashboard.ts").then(({ Dashboard }) => new Dashboard(this.#host));
    return this.#loaded;
  }

  #inBackground(work: Promise<void>, failed = (): void => {}): void {
    inBackground(this.#host.log.bind(this.#host), "dashboard", work, failed);
  }
}

export function isDashboardPath(path: string): boolean {
  return path === "/ui" || path.startsWith("/ui/");
}
