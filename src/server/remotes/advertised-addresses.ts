/**
 * Keeps the last advertised address at which each remote had a link, so that a device finds a moved
 * hub after a restart. docs/internals/formats.md describes the file.
 */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import {
  type LeafRemoteOptions,
  type Options,
  queueDirectory,
  type ServerUrl,
  spoolDirectory,
} from "../../config/index.ts";
import { isAddress, json, type LogLevel, messageOf } from "../../core/index.ts";
import { discoveredUrl, isSameAddress } from "../../runtime/remotes/addresses.ts";
import { isWebSocketUrl } from "../../runtime/remotes/handshake.ts";
import type { AddressStore, KeptAddress } from "../../runtime/remotes/host.ts";
import { makeFoldersDurably } from "../../platform/files/durable-folders.ts";
import { joinHostPort } from "../../transports/address-format.ts";
import { querySystem } from "../../platform/system-query.ts";
import { writeAtomicallySync } from "../../platform/files/atomic-write.ts";

const FILE_NAME = "advertised.json";
const VERSION = 1;
/** No configuration says which remotes a program will add again, so only their number is limited. */
const MAX_ENTRIES = 256;
const ENTRY = json.record("remote", {
  account: json.string,
  urls: json.string,
  by_program: json.bool,
  host: json.string,
  port: json.int,
  tls_name: json.string,
  from_clear_text: json.bool,
});
const HEADER = json.record("file", { version: json.int });
const FILE = json.record("file", { remotes: json.listOf(ENTRY) });
type Entry = json.ValueOf<typeof ENTRY>;

interface AddressesServer {
  readonly options: Options;
  log(level: LogLevel, label: string, text: string): void;
}

export class AdvertisedAddresses implements AddressStore {
  /** Set while the server has options that its next start may not have. */
  isReadOnly = false;
  readonly #server: AddressesServer;

  constructor(server: AddressesServer) {
    this.#server = server;
  }

  recall(remote: LeafRemoteOptions): KeptAddress | undefined {
    const [like] = remote.urls;
    if (like === undefined || remote.ignoreDiscoveredServers) return undefined;
    const entry = read(this.#pathFor(remote))?.find((one) => isUsable(one, remote));
    return entry && keptAddress(entry, like);
  }

  keep(...[owner, { url, checkedName }, isNewlyClear]: Parameters<AddressStore["keep"]>): void {
    const remote = owner.options;
    const address = {
      account: remote.account,
      urls: urlsOf(remote),
      by_program: owner.addedByProgram,
      host: url.host,
      port: url.port,
      tls_name: checkedName,
    };
    this.#change(this.#pathFor(remote), (entries) => {
      const at = entries.findIndex((one) => isOf(one, remote));
      // The hub at an address from clear text may be a stranger, so its own addresses are no safer.
      const wasClear = entries.some((one) => isUsable(one, remote) && isFromClearText(one));
      const entry = { ...address, from_clear_text: isNewlyClear || wasClear };
      return at < 0 ? [...entries, entry].slice(-MAX_ENTRIES) : entries.with(at, entry);
    });
  }

  review(remote: LeafRemoteOptions, advertised: readonly string[], checkedName: string): void {
    const reviewed = (entry: Entry): Entry | [] => {
      if (!advertised.includes(joinHostPort(entry.host, entry.port))) return [];
      if (checkedName === "" || !isFromClearText(entry)) return entry;
      return { ...entry, tls_name: checkedName, from_clear_text: false };
    };
    this.#change(this.#pathFor(remote), (entries) =>
      entries.flatMap((entry) => (isOf(entry, remote) ? reviewed(entry) : entry)),
    );
  }

  /** Forgets the addresses of URLs that are no longer configured. */
  applyOptions(): void {
    const { remotes } = this.#server.options.leafnodes;
    const isWanted = (entry: Entry): boolean =>
      entry.by_program || remotes.some((remote) => isOf(entry, remote));
    for (const path of new Set(remotes.map((remote) => this.#pathFor(remote))))
      this.#change(path, (entries) => entries.filter(isWanted));
  }

  /** "" if the server stores nothing for this remote. */
  #pathFor({ fleet, spool }: LeafRemoteOptions): string {
    const ofSpool = spool?.store === "file" ? spoolDirectory(spool, null) : "";
    const directory = this.#server.options.storeDir ?? (ofSpool || queueDirectory(fleet, null));
    return directory && join(directory, FILE_NAME);
  }

  #change(path: string, change: (entries: readonly Entry[]) => readonly Entry[]): void {
    if (this.isReadOnly) return;
    const before = read(path);
    const remotes = before && change(before);
    if (JSON.stringify(remotes) === JSON.stringify(before)) return;
    try {
      makeFoldersDurably(dirname(path));
      const text = `${JSON.stringify({ version: VERSION, remotes })}\n`;
      writeAtomicallySync(path, text, { keepsOwner: true });
    } catch (error) {
      const text = `Cannot store the hub's advertised address in ${path}: ${messageOf(error)}`;
      this.#server.log("warn", "", text);
    }
  }
}

/**
 * Logins, queries and the order are left out, because changing those must not strand a device. The
 * path counts, because a proxy may choose the hub by it.
 */
const urlsOf = ({ urls }: LeafRemoteOptions): string =>
  urls
    .map(
      ({ scheme, host, port, path }) => `${scheme}://${joinHostPort(host, port)}${barePath(path)}`,
    )
    .toSorted()
    .join(" ");

const barePath = (path: string): string => path.replace(/\/?([?#].*)?$/, "");

/**
 * The address requires TLS if its last link had TLS. If no configured URL has a host name, an IP address
 * is checked for the name that the hub advertised then, and after a mismatch as itself.
 */
function keptAddress(entry: Entry, like: ServerUrl): KeptAddress {
  const scheme = isWebSocketUrl(like) ? "wss" : "tls";
  let name = entry.tls_name;
  return {
    url: discoveredUrl(entry, name === "" ? like : { ...like, scheme }),
    serverName: (url, usual) => (isAddress(usual) && isSameAddress(url, entry) && name) || usual,
    wrongName(url, wrong) {
      if (wrong === name && isSameAddress(url, entry)) name = "";
    },
  };
}

const isOf = (entry: Entry, remote: LeafRemoteOptions): boolean =>
  entry.account === remote.account && entry.urls === urlsOf(remote);

const isFromClearText = (entry: Entry): boolean => entry.from_clear_text || entry.tls_name === "";

/** An unusable entry stays in the file, so that a device whose `tls` block is taken back finds its hub. */
const isUsable = (entry: Entry, remote: LeafRemoteOptions): boolean =>
  isOf(entry, remote) && !(remote.tls !== null && isFromClearText(entry));

/** A missing or damaged file has no entries. Null without a path, and for a later release's file. */
function read(path: string): readonly Entry[] | null {
  if (path === "") return null;
  const text = querySystem(() => readFileSync(path, "utf8"), "");
  const [header, file] = [json.readStruct(text, HEADER), json.readStruct(text, FILE)];
  if (header.ok && header.value.version > VERSION) return null;
  const entries = file.ok ? file.value.remotes : [];
  return entries.filter(({ host, port }) => host !== "" && port > 0 && port < 65_536);
}
