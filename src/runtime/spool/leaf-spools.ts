/**
 * A hub's spools for incoming leaf nodes: finds the spool of a link, and makes one from a template at
 * a device's first login. A browser does not load this code.
 */
import type { LeafSpoolOptions } from "../../config/index.ts";
import { friendlyBytes, type Link, messageOf, NAME_RULE, quoteText } from "../../core/index.ts";
import { deviceFolderName, SharedLimit, type SpoolOwner } from "../../spool/index.ts";
import { StorageError } from "../../storage/index.ts";
import type { DeviceSpools } from "./folders/site.ts";
import { authenticatedName, explicitEntries } from "./leaf-entries.ts";
import type { AttachedSpool } from "./attached-spool.ts";
import type { SpoolServer } from "./slot.ts";
import type { SpoolStore } from "./store.ts";
import { deviceSpool, Templates } from "./templates.ts";
import { peersOf, type WantedSpool } from "./wanted.ts";

const MAX_LOGGED_NAME = 255;

/** The spools of one template. */
interface Group {
  count: number;
  readonly limit: SharedLimit | null;
}

export interface LeafSpoolsHost {
  readonly server: SpoolServer;
  readonly store: SpoolStore;
  activate(linked: AttachedSpool, wanted: WantedSpool): void;
  deactivate(linked: AttachedSpool): void;
  /** Looks for the link's spool again. */
  retry(link: Link): void;
}

type Owner = Pick<WantedSpool["owner"], "account" | "peers">;

const keyOf = ({ account, peers }: Owner): string => JSON.stringify([account, ...peers]);
const deviceKey = (account: string, user: string): string =>
  keyOf({ account, peers: peersOf({ user, name: null }) });

export class LeafSpools {
  readonly #host: LeafSpoolsHost;
  readonly #server: SpoolServer;
  #templates = new Templates([], "");
  #groups = new Map<WantedSpool | null, Group>();
  readonly #active = new Map<string, AttachedSpool>();
  /** The keys of the spools that are being closed. A device's folder must not be opened twice. */
  readonly #closing = new Set<string>();
  readonly #delayed = new Set<Link>();

  constructor(host: LeafSpoolsHost) {
    this.#host = host;
    this.#server = host.server;
  }

  /** Null if the configuration has no template. */
  devices(configured: readonly WantedSpool[]): DeviceSpools | null {
    const templates = this.#templatesOf(configured);
    if (templates.all.length === 0) return null;
    return {
      forOwner: (owner) => templates.forOwner(owner),
      ownerOf: this.#ownerFinder(templates),
    };
  }

  /** Switches to a configuration. `add` follows for each of its spools, and then `configured`. */
  configure(configured: readonly WantedSpool[]): void {
    this.#templates = this.#templatesOf(configured);
    this.#groups = new Map(this.#templates.all.map((one) => [one, newGroup(one)]));
    this.#active.clear();
  }

  /** `opened` are the spools that were not active before. */
  configured(opened: readonly AttachedSpool[]): void {
    for (const { limit } of this.#groups.values()) limit?.enforce();
    const queues = opened.flatMap(({ wanted, spool }) => (wanted.template ? spool.queue : []));
    if (queues.length === 0) return;
    const sum = (of: "count" | "bytes"): number => queues.reduce((n, queue) => n + queue[of], 0);
    const content = `${sum("count")} messages (${friendlyBytes(sum("bytes"))})`;
    this.#server.log("notice", "", `Opened the spools of ${queues.length} devices: ${content}`);
  }

  add(linked: AttachedSpool): void {
    const { template, owner } = linked.wanted;
    const group = this.#groups.get(template);
    if (group !== undefined) group.count++;
    linked.spool.share(group?.limit ?? null);
    if (!this.#active.has(keyOf(owner))) this.#active.set(keyOf(owner), linked);
  }

  /** The spool takes no messages, and is about to be closed. */
  remove(linked: AttachedSpool): void {
    const { template, owner } = linked.wanted;
    const key = keyOf(owner);
    this.#closing.add(key);
    linked.spool.share(null);
    if (this.#active.get(key) !== linked) return;
    this.#active.delete(key);
    const group = this.#groups.get(template);
    if (group !== undefined) group.count--;
  }

  /** The removed spools are closed, so the devices that logged in meanwhile can get new ones. */
  closed(): void {
    const delayed = [...this.#delayed];
    this.#closing.clear();
    this.#delayed.clear();
    if (delayed.length === 0) return;
    this.#server.drive(() => {
      for (const link of delayed) this.#host.retry(link);
    });
  }

  /** The spool of an incoming link. A template makes it if the device has none yet. */
  find(link: Link): AttachedSpool | null {
    // It would take the spool from the device's real link.
    if (link.leaf?.isCheck === true) return null;
    const account = link.account.name;
    const explicit = explicitEntries(this.#server.options.leafnodes.spools, link);
    for (const entry of explicit) {
      const linked = this.#active.get(keyOf({ account, peers: peersOf(entry) }));
      if (linked !== undefined) return linked;
    }
    const template = this.#templates.of(account);
    if (template === undefined || explicit.some(({ subjects }) => subjects.length === 0))
      return null;
    const name = authenticatedName(link);
    const key = deviceKey(account, name);
    const known = this.#active.get(key);
    if (known !== undefined) return known;
    if (!this.#closing.has(key)) return this.#create(template, link, name);
    this.#delayed.add(link);
    return null;
  }

  /** See `SpoolSlot.forget`. */
  async forget(account: string, name: string): Promise<number> {
    const linked = this.#active.get(deviceKey(account, name));
    if (linked === undefined || linked.wanted.template === null || linked.link !== null) return 0;
    const { count } = linked.spool.queue;
    const text = `Deleted ${linked.label}: ${this.#host.store.contentOf(linked)} are discarded`;
    this.#server.drive(() => this.#host.deactivate(linked));
    try {
      await this.#host.store.delete(linked);
    } catch (error) {
      const rest = this.#reopen(linked.wanted);
      const lost = rest && !this.#host.store.hasFailed(rest) ? count - rest.spool.queue.count : 0;
      if (lost <= 0) throw error;
      throw new Error(`${messageOf(error)}; ${lost} messages were discarded`, { cause: error });
    } finally {
      this.closed();
    }
    this.#server.log(count > 0 ? "warn" : "notice", "", text);
    return count;
  }

  /** What a failed deletion has left would return at the next start, so it must stay visible. */
  #reopen(wanted: WantedSpool): AttachedSpool | undefined {
    this.#server.drive(() => {
      try {
        this.#host.activate(this.#host.store.create(wanted), wanted);
      } catch (error) {
        if (!(error instanceof StorageError)) throw error;
        this.#server.log("error", "", `Can't open the spool for ${wanted.peer}: ${error.message}`);
      }
    });
    return this.#active.get(keyOf(wanted.owner));
  }

  /**
   * Finds the device of a folder without a `spool.json`. The folder's name has a hash of the exact
   * account and login, so a guess from the roster or from the name's readable part can be checked.
   */
  #ownerFinder(templates: Templates): (folder: string) => SpoolOwner | undefined {
    const ownerOf = (account: string, user: string): SpoolOwner[] => {
      const owner = templates.of(account)?.owner;
      return owner ? [{ ...owner, account, peers: peersOf({ user, name: null }) }] : [];
    };
    let listed: Map<string, SpoolOwner> | undefined;
    return (folder) => {
      listed ??= new Map(
        [...(this.#server.roster?.roster.devices() ?? [])]
          .flatMap(({ account, login }) => (login === "" ? [] : ownerOf(account, login)))
          .map((owner) => [deviceFolderName(owner), owner]),
      );
      const user = /_user_(.+)-\w+$/.exec(folder)?.[1];
      if (listed.has(folder) || user === undefined) return listed.get(folder);
      return [...this.#server.engine.accounts.keys()]
        .flatMap((account) => ownerOf(account, user))
        .find((owner) => deviceFolderName(owner) === folder);
    };
  }

  #templatesOf(configured: readonly WantedSpool[]): Templates {
    return new Templates(configured, this.#server.engine.options.systemAccount);
  }

  #create(template: WantedSpool, link: Link, name: string): AttachedSpool | null {
    const refuse = (why: string): null => {
      this.#server.log("warn", link.label, `The leaf node gets no spool: ${why}`);
      return null;
    };
    if (name === "") return refuse("its login has no name");
    const wanted = deviceSpool(template, link.account.name, name);
    if (wanted === null) {
      const quoted = quoteText(name.slice(0, MAX_LOGGED_NAME));
      return refuse(`{{name()}} cannot stand for ${quoted}: ${NAME_RULE}`);
    }
    const { maxDevices = 0 } = template.leaf as LeafSpoolOptions;
    if (maxDevices > 0 && (this.#groups.get(template)?.count ?? 0) >= maxDevices)
      return refuse(
        `max_devices of ${maxDevices} is reached; raise it, or use "frond fleet forget"`,
      );
    try {
      const linked = this.#host.store.create(wanted);
      this.#host.activate(linked, wanted);
      this.#server.log(
        "notice",
        "",
        `Opened ${linked.label}: ${this.#host.store.contentOf(linked)}`,
      );
      return linked;
    } catch (error) {
      if (error instanceof StorageError) return refuse(error.message);
      throw error;
    }
  }
}

function newGroup({ leaf }: WantedSpool): Group {
  const { maxTotalBytes = 0, discard } = leaf as LeafSpoolOptions;
  const cause = `max_total_bytes of ${friendlyBytes(maxTotalBytes)} is reached (discard: ${discard})`;
  const limit = maxTotalBytes === 0 ? null : new SharedLimit(maxTotalBytes, discard, cause);
  return { count: 0, limit };
}
