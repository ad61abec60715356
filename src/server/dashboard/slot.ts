/**
 * Holds a server's dashboard. The dashboard's code is loaded by the first request for it,
 * or by `keep_history`. Until then, a server that offers the dashboard only samples its leaf links.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Millis } from "../../core/index.ts";
import type { BackgroundSamples } from "../../monitoring/dashboard/background-samples.ts";
import { inBackground } from "../../runtime/background-errors.ts";
import { Timer } from "../../runtime/timer.ts";
import type { Dashboard } from "./dashboard.ts";
import type { DashboardHost } from "./host.ts";

const BACKGROUND_INTERVAL: Millis = 10_000;

export class DashboardSlot {
  readonly #host: DashboardHost;
  readonly #timer = new Timer(() => this.#inBackground(this.sampleLinks()), { unref: true });
  #loaded: Promise<Dashboard> | null = null;
  #isAttached = false;
  #background: BackgroundSamples | null = null;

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
    const { ui, httpPort, httpsPort } = this.#host.options;
    if (httpPort !== 0 || httpsPort !== 0) this.#startSampling();
    if (this.#loaded !== null && (!ui.messages || ui.maxPages === 0))
      this.#inBackground(this.#loaded.then((one) => one.sessions.closeAll()));
    if (ui.keepHistory && ui.maxPages > 0)
      this.#inBackground(this.#load().then((dashboard) => dashboard.record()));
  }

  /** `attach` serves the dashboard, and can also accept leaf nodes. */
  attached(): void {
    this.#isAttached = true;
    this.#startSampling();
  }

  #startSampling(): void {
    if (!this.#timer.isSet && !this.#host.isStopping) this.#timer.every(BACKGROUND_INTERVAL);
  }

  /** Takes one background sample. A server that can have no leaf links does not load its code. */
  async sampleLinks(): Promise<void> {
    const { options, remotes, slices } = this.#host;
    if (options.ui.maxPages === 0) {
      this.#background = null;
      return;
    }
    if (this.#background === null) {
      if (remotes.all.length === 0 && options.leafnodes.port === 0 && !this.#isAttached) return;
      const loaded = await import("../../monitoring/dashboard/background-samples.ts");
      this.#background ??= new loaded.BackgroundSamples();
    }
    if (!this.#host.isStopping) slices.add(this.#background.sample(this.#host.monitorState()));
  }

  stop(): void {
    this.#timer.cancel();
    if (this.#loaded !== null) this.#inBackground(this.#loaded.then((one) => one.stop()));
  }

  #load(): Promise<Dashboard> {
    this.#loaded ??= import("./dashboard.ts").then(
      ({ Dashboard }) => new Dashboard(this.#host, () => this.#background),
    );
    return this.#loaded;
  }

  #inBackground(work: Promise<void>, failed = (): void => {}): void {
    inBackground(this.#host.log.bind(this.#host), "dashboard", work, failed);
  }
}

export function isDashboardPath(path: string): boolean {
  return path === "/ui" || path.startsWith("/ui/");
}
