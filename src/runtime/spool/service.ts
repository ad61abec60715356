/** The spools of a running server: applies configurations, and gives each leaf link its spool. */
import type { ClosedState, Link, Message, Millis } from "../../core/index.ts";
import { Spool, type SpoolEvent } from "../../spool/index.ts";
import type { EventSpool, NamedDiscard } from "../program/events.ts";
import { ServerSpoolHost } from "./host.ts";
import { withIdentity } from "./identity.ts";
import { isOfSpoolBelow } from "./inbox.ts";
import { lastConfirmations } from "./last-confirmations.ts";
import type { LeafSpools } from "./leaf-spools.ts";
import { labelOf, AttachedSpool, settingsOf } from "./attached-spool.ts";
import { SpoolScheduler } from "./scheduler.ts";
import type { OpenDisk, SpoolExtras, SpoolServer } from "./slot.ts";
import { type OpenSpool, type Plan, SpoolStore } from "./store.ts";
import type { WantedSpool } from "./wanted.ts";

// Only a server with a spool loads this file, and with it the function.
export { wantedSpools } from "./wanted.ts";

/** A stand-in that gets no confirmations for this long goes on sending, until the next attempt. */
const MAX_CONFIRMATION_WAIT: Millis = 10_000;

export class SpoolService {
  /** The spools that take messages. */
  active: AttachedSpool[] = [];
  /** Null on a platform that accepts no leaf nodes. */
  readonly leaves: LeafSpools | null;
  readonly #server: SpoolServer;
  readonly #host: ServerSpoolHost;
  readonly #store: SpoolStore;
  readonly #scheduler: SpoolScheduler;
  /** The active spools of remotes, by identity. */
  readonly #ofRemotes = new Map<string | undefined, AttachedSpool>();
  /** Several links can belong to a spool. It sends to one, and turns to another when that closes. */
  readonly #spoolOf = new Map<Link, AttachedSpool>();
  readonly #standby = new Map<AttachedSpool, Set<Link>>();
  #configured: readonly WantedSpool[] = [];

  /** `failed` is called whenever a folder cannot be opened. */
  constructor(
    server: SpoolServer,
    openDisk: OpenDisk,
    extras: SpoolExtras | undefined,
    failed: () => void,
  ) {
    this.#server = server;
    this.#host = new ServerSpoolHost(server);
    const store = (this.#store = new SpoolStore(server, this.#host, openDisk, this.#open, failed));
    this.#scheduler = new SpoolScheduler(this.#host, () => store.takeRequests());
    this.leaves =
      extras === undefined
        ? null
        : new extras.LeafSpools({
            server,
            store,
            activate: (linked, wanted) => this.#activate(linked, wanted),
            deactivate: (linked) => {
              this.#deactivate(linked);
              this.active = this.active.filter((one) => one !== linked);
            },
            retry: (link) => {
              if (isUp(link) && !this.#spoolOf.has(link)) this.linkUp(link);
            },
          });
    server.engine.hooks.firstInterest = (link) =>
      link.leaf?.solicited === true ? (this.#find(link)?.firstInterest(link) ?? null) : null;
    server.engine.hooks.screens = (link, m) => this.#screen(link, m);
    server.engine.hooks.holdsPong = (link, send) => this.whenCommitted(link, send);
  }

  /** Locks the directories of a configuration, and returns it with complete owners. */
  async prepare(wanted: readonly WantedSpool[], configFile: string): Promise<WantedSpool[]> {
    await this.#store.lock(wanted);
    return wanted.map((one) => withIdentity(one, configFile));
  }

  /** Finds or opens the spools. Call `commit` in the same turn, so that no login comes between. */
  plan(configured: readonly WantedSpool[], standIns: readonly AttachedSpool[] = []): Plan {
    return this.#store.plan(configured, this.leaves?.devices(configured) ?? null, standIns);
  }

  get hasFailedFolders(): boolean {
    return this.#store.hasFailedFolders;
  }

  /**
   * Replaces the stand-ins whose folders can be read again. A steady sensor never leaves one empty, so
   * each first stops sending and waits for its confirmations. No message is then sent twice.
   */
  async reopen(): Promise<void> {
    await this.#store.lockAgain();
    const standIns = this.#store.replaceable();
    try {
      let confirmed: Promise<void> | null = null;
      this.#server.drive(() => (confirmed = lastConfirmations(standIns, MAX_CONFIRMATION_WAIT)));
      await Promise.resolve(confirmed);
      const idle = standIns.filter(({ spool }) => spool.isIdle);
      if (idle.length > 0 || this.#store.canReadMore()) await this.#replace(idle);
    } finally {
      this.#server.drive(() => {
        for (const linked of standIns) {
          linked.spool.isStopping = false;
          linked.wake();
        }
      });
    }
  }

  /** Applies the configuration again without these stand-ins, so that the plan opens their folders as a start does. */
  async #replace(standIns: readonly AttachedSpool[]): Promise<void> {
    const configured = this.#configured;
    let isCommitted = false;
    try {
      const plan = this.plan(configured, standIns);
      const heirs = new Map([...plan].map(([wanted, heir]) => [keyOf(wanted), heir]));
      // The new spools have no limits until the commit, so all messages fit.
      for (const standIn of standIns) heirs.get(keyOf(standIn.wanted))?.takeOver(standIn);
      this.commit(configured, plan);
      isCommitted = true;
      this.#server.drive(() => {
        for (const { spool } of standIns) spool.close(() => {});
      });
    } finally {
      await this.closeUnused(isCommitted);
    }
  }

  commit(configured: readonly WantedSpool[], plan: Plan): void {
    this.#configured = configured;
    this.#server.drive(() => {
      const kept = new Set(plan.values());
      for (const linked of this.active) if (!kept.has(linked)) this.#deactivate(linked);
      this.active = [];
      this.#ofRemotes.clear();
      this.leaves?.configure(configured);
      const opened = [...kept].filter((linked) => !linked.isActive);
      for (const [wanted, linked] of plan) this.#activate(linked, wanted);
      this.leaves?.configured(opened);
      for (const linked of opened.filter(({ wanted }) => wanted.template === null))
        this.#host.log("notice", `Opened ${linked.label}: ${this.#store.contentOf(linked)}`);
      this.#attachAll();
    });
  }

  /** Closes the spools that the last plan has replaced, or its own if it was not committed. */
  async closeUnused(isCommitted: boolean): Promise<void> {
    for (const linked of isCommitted ? [] : this.#store.spools)
      if (!linked.isActive) this.leaves?.remove(linked);
    await this.#store.closeUnused(isCommitted, this.#configured);
    this.leaves?.closed();
  }

  async stop(): Promise<void> {
    this.#server.drive(() => {
      for (const linked of this.active) this.#deactivate(linked);
      this.active = [];
      this.leaves?.configure([]);
    });
    await this.#store.closeAll();
  }

  /** The spools, each with the current ID of its remote. */
  views(): readonly AttachedSpool[] {
    for (const [identity, linked] of this.#ofRemotes) {
      const remote = this.#server.remotes.all.find((one) => one.identity === identity);
      linked.remoteId = remote?.id ?? null;
    }
    return this.active;
  }

  ofRemote(identity: string): AttachedSpool | undefined {
    return this.#ofRemotes.get(identity);
  }

  /** An empty spool has no upkeep, and would take a clock that was set back for wrong at its next start. */
  clockSet(): void {
    this.#host.defer(() => {
      for (const { spool } of this.active) if (spool.times !== null) spool.queue.checkClock();
    });
  }

  /** What the spools have discarded since they were opened. */
  discards(): NamedDiscard[] {
    return this.views().flatMap((linked) =>
      linked.spool.discards.totals.map(({ reason, count }) => ({
        reason,
        count,
        spool: eventSpool(linked),
      })),
    );
  }

  /** A leaf link has completed its handshake. The newest link of a peer gets its spool. */
  linkUp(link: Link): void {
    // A link can log in again, as somebody else.
    this.linkClosed(link);
    const linked = this.#find(link);
    if (linked === null) return;
    this.#spoolOf.set(link, linked);
    if (linked.link !== null) this.#standBy(linked, linked.link);
    linked.connect(link);
  }

  linkClosed(link: Link, reason?: ClosedState): void {
    if (link.leaf?.custody.isAtSite === true)
      for (const uplink of this.#ofRemotes.values()) uplink.senderLeft(link);
    const linked = this.#spoolOf.get(link);
    if (linked === undefined) return;
    this.#spoolOf.delete(link);
    const others = this.#standby.get(linked);
    others?.delete(link);
    if (linked.link === link) {
      linked.disconnect(reason);
      for (const next of others ?? []) {
        if (!isUp(next)) continue;
        others?.delete(next);
        linked.connect(next);
        break;
      }
    }
    if (others?.size === 0) this.#standby.delete(linked);
  }

  /**
   * Calls `done` when the spools have committed what the link has published so far. Returns false
   * instead if they already have. A link must always pass an equivalent function. If a spool loses
   * one of the messages, the link is closed. Only a wait that `outlastsLink` is certain to end after a close.
   */
  whenCommitted(link: Link, done: (isKept: boolean) => void, outlastsLink = false): boolean {
    return this.#scheduler.whenCommitted(link, done, outlastsLink);
  }

  readonly #open: OpenSpool = (wanted, disk, folder, path) => {
    const { events } = this.#server;
    const named = (): EventSpool => {
      this.views();
      return eventSpool(linked);
    };
    const notify = (event: SpoolEvent): void => events.spool(event, named());
    const host = new ServerSpoolHost(this.#server, this.#host.port);
    // Limits apply from `commit` on, so that a refused reload discards nothing.
    const unlimited = { ...settingsOf(wanted), maxBytes: 0, maxMsgs: 0, latest: [] };
    const spool = new Spool(host, { disk, folder, label: labelOf(wanted) }, unlimited, notify);
    const linked: AttachedSpool = new AttachedSpool(this.#server, host, spool, path, wanted);
    spool.discards.listener = (discard) => events.discarded(discard, named());
    host.wake = () => this.#scheduler.wake(linked);
    return linked;
  };

  /** HOT PATH. See `EngineHooks.screens`. */
  #screen(link: Link, m: Message): "refused" | "repeat" | null {
    if (this.#ofRemotes.size === 0 || !isOfSpoolBelow(link, m)) return null;
    for (const linked of this.#ofRemotes.values()) if (linked.refuses(link, m)) return "refused";
    for (const linked of this.#ofRemotes.values()) if (linked.isRepeat(link, m)) return "repeat";
    return null;
  }

  #activate(linked: AttachedSpool, wanted: WantedSpool): void {
    linked.configure(wanted);
    this.active.push(linked);
    if (wanted.remote === null) this.leaves?.add(linked);
    else this.#ofRemotes.set(wanted.remote.identity, linked);
  }

  #deactivate(linked: AttachedSpool): void {
    const { remote } = linked.wanted;
    linked.detach();
    this.#scheduler.remove(linked);
    this.#standby.delete(linked);
    if (remote === null) this.leaves?.remove(linked);
    else this.#ofRemotes.delete(remote.identity);
  }

  /** Pairs links and spools after a change of the configuration. A pair that still holds stays. */
  #attachAll(): void {
    this.#spoolOf.clear();
    this.#standby.clear();
    for (const link of this.#server.engine.links.values()) {
      const linked = link.leaf !== null && link.isRegistered ? this.#find(link) : null;
      if (linked !== null) this.#spoolOf.set(link, linked);
    }
    for (const linked of this.active)
      if (linked.link !== null && this.#spoolOf.get(linked.link) !== linked) linked.disconnect();
    for (const [link, linked] of this.#spoolOf) {
      if (linked.link === null && isUp(link)) linked.connect(link);
      else if (linked.link !== link) this.#standBy(linked, link);
    }
  }

  #standBy(linked: AttachedSpool, link: Link): void {
    this.#standby.set(linked, (this.#standby.get(linked) ?? new Set<Link>()).add(link));
  }

  #find(link: Link): AttachedSpool | null {
    if (link.leaf?.solicited === false) return this.leaves?.find(link) ?? null;
    return this.#ofRemotes.get(this.#server.remotes.of(link)?.identity) ?? null;
  }
}

const eventSpool = ({ remoteId, account, peer }: AttachedSpool): EventSpool => ({
  remoteId,
  account,
  peer,
});

const keyOf = ({ remote, owner }: WantedSpool): string =>
  remote?.identity ?? JSON.stringify([owner.account, ...owner.peers]);

const isUp = (link: Link): boolean => link.isRegistered && link.state === "active";
