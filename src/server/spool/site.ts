/**
 * Makes a server a site: tells the leaf nodes below it that it has an uplink, and opens that
 * uplink's implicit spool when the first of them asks for `safe`.
 */
import { existsSync } from "node:fs";
import { type Engine, FeaturePort, type Link } from "../../core/index.ts";
import type { Remote } from "../../runtime/remotes/remote.ts";
import type { SpoolServer, SpoolSlot } from "../../runtime/spool/slot.ts";
import type { SpoolsOptions } from "../../runtime/spool/wanted.ts";

interface SiteServer extends SpoolServer {
  readonly engine: Engine;
  readonly spools: SpoolSlot;
}

export class Site {
  readonly #server: SiteServer;
  readonly #port: FeaturePort;
  /** The accounts whose uplinks have implicit spools. */
  #accounts = new Set<string>();
  /** The folders of an earlier run have been looked for. */
  #hasSearched = false;
  /** The links that are not read until their spools are open, each with the function that resumes it. */
  #paused = new Map<Link, () => void>();

  constructor(server: SiteServer) {
    this.#server = server;
    this.#port = new FeaturePort(server.engine, "a site");
    server.engine.hooks.isSiteFor = (link) => this.#uplinksOf(link).length > 0;
    server.engine.hooks.custodyAsked = (link) => this.#serve(link);
  }

  /** The accounts whose uplinks need a spool even if none is written. */
  async accounts({ storeDir, leafnodes }: SpoolsOptions): Promise<ReadonlySet<string>> {
    const remotes = [...leafnodes.remotes, ...this.#server.remotes.all.map((one) => one.options)];
    if (!this.#hasSearched && storeDir !== null && remotes.some(({ spool }) => spool === null)) {
      const directory = `${storeDir}/spool`;
      const survey = existsSync(directory) ? await import("./survey.ts") : null;
      for (const account of survey?.implicitAccounts(directory) ?? []) this.#accounts.add(account);
      this.#hasSearched = true;
    }
    const awaited = [...this.#paused.keys()].flatMap((link) => this.#uplinksOf(link));
    return this.#accounts.union(new Set(awaited.map(({ options }) => options.account)));
  }

  /** The spools have been matched to the remotes. `accounts` is null if that has failed. */
  changed(accounts: ReadonlySet<string> | null): void {
    const { engine, remotes } = this.#server;
    const paused = this.#paused;
    this.#paused = new Map();
    if (accounts !== null) this.#accounts = new Set(accounts);
    if (remotes.all.length + paused.size === 0) return;
    this.#server.drive(() => {
      // Without a spool, `safe` would let the leaf node forget what the hub has not got.
      if (accounts === null) for (const link of paused.keys()) engine.close(link, "Client Closed");
      else for (const link of engine.links.values()) this.#serve(link);
      for (const resume of paused.values()) resume();
    });
  }

  #serve(link: Link): void {
    const { leaf } = link;
    if (leaf?.peerKind !== "frond" || leaf.solicited || leaf.isSpoke || !link.isRegistered) return;
    const { spools } = this.#server;
    const uplinks = this.#uplinksOf(link);
    if (uplinks.length > 0 && !leaf.custody.isAtSite) this.#port.announceSite(link);
    const isOpen = ({ identity }: Remote): boolean =>
      spools.service?.ofRemote(identity)?.wanted.isOfSite === true;
    if (!leaf.custody.isWanted || this.#paused.has(link) || uplinks.every(isOpen)) return;
    if (this.#paused.set(link, this.#port.pause(link)).size === 1) spools.remotesChanged();
  }

  /** The remotes that lead from the link's account to a hub, directly or through a stream import. */
  #uplinksOf({ account: { name } }: Link): Remote[] {
    const { engine, remotes } = this.#server;
    const imports = (account: string): boolean =>
      engine.accounts
        .get(account)
        ?.spec?.imports.some((one) => one.kind === "stream" && one.account === name) === true;
    return remotes.all.filter(
      ({ options: { hub, disabled, account } }) =>
        !hub && !disabled && (account === name || imports(account)),
    );
  }
}
