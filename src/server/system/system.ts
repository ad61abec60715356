/** Assembles the server's system account components: bus, services, advisories and peers. */
import { SystemBus, type SystemBusHost } from "./bus.ts";
import { SystemEvents } from "./events.ts";
import { SystemPeers } from "./peers.ts";
import type { Profiler } from "./profilez.ts";
import { type SystemRoster, SystemServices } from "./services.ts";

export interface SystemHost extends SystemBusHost, Profiler {
  readonly roster: SystemRoster;
  readonly authentication: { readonly operator: { lookup(key: string): Promise<unknown> } | null };
  readonly onReloadRequest: (() => Promise<void>) | null;
}

const NO_FILE = "can only reload config when a file is provided using -c or --config";

export class System {
  readonly bus: SystemBus;
  readonly events: SystemEvents;
  readonly peers: SystemPeers;
  readonly #services: SystemServices;

  constructor(host: SystemHost) {
    this.bus = new SystemBus(host);
    this.peers = new SystemPeers(this.bus, () => this.events.publishStatsz());
    this.events = new SystemEvents(this.bus, this.peers);
    this.#services = new SystemServices(this.bus, {
      roster: host.roster,
      requestReload: () => host.onReloadRequest?.() ?? Promise.reject(new Error(NO_FILE)),
      loadAccount: (name) => void host.authentication.operator?.lookup(name),
      log: (level, label, text) => host.log(level, label, text),
      profile: (name, duration) => host.profile(name, duration),
      publishStatsz: () => this.events.publishStatsz(),
      countElsewhere: (request, done) => this.peers.countSubscribers(request, done),
    });
  }

  /** Starts answering requests. Call it before the listeners open. */
  serve(): void {
    this.#services.start();
    this.peers.start();
  }

  /** Starts answering the requests for the roster, which only a hub has. */
  serveRoster(): void {
    this.#services.serveRoster();
  }

  /** Starts publishing advisories. */
  start(): void {
    this.events.start();
  }

  stop(): void {
    this.events.stop();
    this.peers.stop();
  }
}
