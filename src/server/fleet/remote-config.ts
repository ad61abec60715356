/** Gives the handling of configuration changes the server's options, files and reloads. */
import { basename } from "node:path";
import { decoratedJwt, parseCredentials, signatureFault } from "../../auth/index.ts";
import { credsText } from "../../auth/keys/creds-text.ts";
import type { LoadedOptions, OptionsOrigin, ServerUrl } from "../../config/index.ts";
import { messageOf, type Millis } from "../../core/index.ts";
import { ConfigChanges } from "../../fleet/config/changes.ts";
import type { Address, Candidate, ConfigHost, Verdict } from "../../fleet/config/host.ts";
import {
  type Change,
  configHash,
  dependsOn,
  isCredentialsName,
  readChange,
  serialOf,
  withSerial,
} from "../../fleet/contract/change.ts";
import type { Device } from "../../fleet/device/device.ts";
import type { AttachedSpool } from "../../runtime/spool/attached-spool.ts";
import { ConfigFolder } from "./config-folder.ts";
import { querySystem } from "../../platform/system-query.ts";
import type { FrondServer } from "../server.ts";
import type { FleetDevice, ManageConfig, ManagedConfig } from "./device.ts";
import { configuredLogin, deviceName, hubUrl } from "./login.ts";
import { backlogFault, type Managed, managedOf, optionsFault } from "./config-rules.ts";
import { AddressTrial } from "./address-trial.ts";
import { loginsDiffer } from "../login/auth-options.ts";
import { checkPrograms, linkRights } from "./program-check.ts";
import { RecentSubjects } from "./recent-subjects.ts";

/** After a start, programs have this long to connect before new logins are checked against them. */
const CONNECT_TIME: Millis = 10_000;

/** The process that has loaded the server's configuration. */
export interface ConfigProcess {
  running(): LoadedOptions;
  /** Loads the files and flags as a start would, if the file at the absolute `path` had this text. */
  loadWith(path: string, text: string): LoadedOptions;
  /** No other reload runs during `work`. */
  betweenReloads<T>(work: () => Promise<T>): Promise<T>;
  apply(next: LoadedOptions): Promise<void>;
}

export const configSupport =
  (server: FrondServer, process: ConfigProcess): ManageConfig =>
  (owner, device) =>
    new RemoteConfig(server, process, owner, device);

class RemoteConfig implements ConfigHost, ManagedConfig {
  serial = 0;
  hash = "";
  readonly requests: ConfigChanges;
  readonly #server: FrondServer;
  readonly #process: ConfigProcess;
  readonly #owner: FleetDevice;
  readonly #device: Device;
  readonly #recent: RecentSubjects;
  /** The folder of the last change. A reload may since have moved `config_keys` to another file. */
  #staged: ConfigFolder;

  constructor(server: FrondServer, process: ConfigProcess, owner: FleetDevice, device: Device) {
    this.#server = server;
    this.#process = process;
    this.#owner = owner;
    this.#device = device;
    this.#staged = this.#folder;
    this.#recent = new RecentSubjects(server.engine, owner.remote.account);
    server.engine.hooks.published = this.#recent.published;
    this.reloaded();
    this.requests = new ConfigChanges(device, this);
  }

  reloaded(): void {
    const text = querySystem(() => this.#folder.readConfig(), null);
    if (text !== null) this.#noteRunning(text);
  }

  close(): void {
    const { hooks } = this.#server.engine;
    if (hooks.published === this.#recent.published) hooks.published = null;
  }

  digestOf(payload: Uint8Array): string {
    try {
      return this.#server.platform.files.config.sha256(JSON.stringify(this.#read(payload)));
    } catch {
      return "";
    }
  }

  isRunning(payload: Uint8Array): boolean {
    try {
      const change = this.#read(payload);
      const text = withSerial(change.config, change.serial);
      const isSame = change.serial === this.serial && isSameText(text, this.#folder.readConfig());
      return isSame && this.#missingFiles(change).size === 0;
    } catch {
      // `prepare` reports the reason.
      return false;
    }
  }

  prepare(payload: Uint8Array): Candidate {
    this.cleanUp();
    const change = this.#readNewer(payload);
    this.#staged = this.#folder;
    this.#staged.stage(withSerial(change.config, change.serial), this.#missingFiles(change));
    const next = managedOf(this.#load(change));
    const trials: AddressTrial[] = [];
    const commit = async (done: (verdict: Verdict) => void): Promise<void> => {
      const verdict = await this.#process
        .betweenReloads(() => this.#commit(payload, next, trials.at(-1)))
        .catch((error: unknown): Verdict => ({ kind: "failed", reason: messageOf(error) }));
      this.#server.drive(() => done(verdict));
    };
    const needsPrograms =
      change.guard === true &&
      next.options.authorization !== null &&
      loginsDiffer(this.#server.options, next.options);
    return {
      addresses: this.#addressesOf(next, trials),
      // A device may never be awake for the whole time, so a resumed change waits only for a first reading.
      awaitsPrograms: (isResumed) =>
        needsPrograms &&
        this.#device.host.now() < this.#server.started + CONNECT_TIME &&
        !(isResumed && this.#recent.list.length > 0),
      isReplacedBy: (other) => {
        const later = querySystem(() => this.#read(other), null);
        return later !== null && later.serial >= change.serial && !dependsOn(later, change);
      },
      commit: (done) => void commit(done),
    };
  }

  cleanUp(): boolean {
    try {
      this.#staged.cleanUp();
      return true;
    } catch (error) {
      const text = `Cannot clean up after a configuration change: ${messageOf(error)}`;
      this.#server.log("error", "", text);
      return false;
    }
  }

  get #spool(): AttachedSpool | undefined {
    return this.#server.spools.service?.ofRemote(this.#owner.remote.identity);
  }

  get #folder(): ConfigFolder {
    const { options, origin } = this.#server;
    return new ConfigFolder(managedOf({ options, origin: origin as OptionsOrigin }).path);
  }

  #noteRunning(text: string): void {
    this.serial = serialOf(text);
    this.hash = configHash(text, (one) => this.#server.platform.files.config.sha256(one));
  }

  #read(payload: Uint8Array): Change {
    const isSigned = (key: string, nonce: string, signature: string): boolean =>
      signatureFault(this.#server.crypto, key, signature, { nonce, kind: "client" }) === null;
    return readChange(payload, this.#owner.options.configKeys, isSigned);
  }

  #readNewer(payload: Uint8Array): Change {
    const change = this.#read(payload);
    const serial = Math.max(this.serial, serialOf(this.#folder.readConfig()));
    if (change.serial > serial) return change;
    throw new Error(`the device has serial ${serial}, so this change needs a higher one`);
  }

  /** Throws if a file exists with other content. */
  #missingFiles({ files }: Change): Map<string, string> {
    const missing = new Map<string, string>();
    for (const [name, text] of Object.entries(files)) {
      const [present, isLogin] = [this.#folder.read(name), isCredentialsName(name)];
      const content = isLogin ? decoratedJwt : String;
      if (present === null)
        missing.set(name, isLogin ? credsText(content(text), this.#seed()) : text);
      else if (!isSameText(content(present), content(text)))
        throw new Error(`${name} exists with other content: give the new file another name`);
    }
    return missing;
  }

  #seed(): string {
    const { credentials, nkey } = this.#owner.remote.options;
    if (nkey !== null) return nkey;
    if (credentials === null) throw new Error("the device has no seed for a .creds file");
    const login = parseCredentials(this.#server.platform.files.readCredentials(credentials));
    if (typeof login === "string") throw new Error(`${basename(credentials)} ${login}`);
    return login.seed;
  }

  /** Throws if the new text does not load, or alters what must stay. */
  #load({ config, serial, key }: Change): LoadedOptions {
    const running = managedOf(this.#process.running());
    const loaded = this.#process.loadWith(running.path, withSerial(config, serial));
    const next = managedOf(loaded);
    const state = this.#spool?.state;
    const [old, spool] = [running.remote.spool, next.remote.spool];
    const fault =
      optionsFault(running, next, key) ??
      this.#nameFault(next) ??
      this.#server.jetstream.service?.declared?.faultOf(next.options) ??
      (state && old && spool && backlogFault(state, old, spool));
    if (fault) throw new Error(fault);
    const commands = [...this.#device.queue.commands.values()];
    if (next.remote.fleet?.requestsOnly && commands.some(({ request }) => request === null))
      throw new Error("requests_only would discard the plain commands that wait on the device");
    return loaded;
  }

  /** Each URL may have its own login. The proof reports credentials that cannot be read. */
  #nameFault({ remote, options }: Managed): string | undefined {
    for (const url of remote.urls) {
      const login = configuredLogin(
        { ...remote, urls: [url, ...remote.urls] },
        this.#server.platform,
      );
      const name = deviceName(remote, login, options);
      if (name !== null && name !== this.#owner.name)
        return `a change may not alter the device's name, which would be ${JSON.stringify(name)}`;
    }
    return undefined;
  }

  /** The address in use comes first, because it is the likeliest to answer. */
  #addressesOf(next: Managed, trials: AddressTrial[]): Address[] {
    const { remote, name } = this.#owner;
    const placeOf = (url: ServerUrl): string => hubUrl(url) + url.path;
    const rank = (url: ServerUrl): number => Number(placeOf(url) !== placeOf(remote.currentUrl));
    return next.remote.urls
      .toSorted((a, b) => rank(a) - rank(b))
      .map((url) => ({
        text: hubUrl(url),
        isNew: !remote.options.urls.map(placeOf).includes(placeOf(url)),
        logIn: () => {
          const trial = new AddressTrial(next, url, name, this.#server.platform);
          trials.push(trial);
          return trial;
        },
      }));
  }

  /** All checks are repeated, because the backlog may have grown and the files may have been edited. */
  async #commit(payload: Uint8Array, proven: Managed, trial?: AddressTrial): Promise<Verdict> {
    const change = this.#readNewer(payload);
    const dropped = change.guard === true ? await this.#checkPrograms(proven, trial) : [];
    if (dropped === null) return { kind: "undecided", reason: "the link ended" };
    const next = this.#load(change);
    const isProven =
      next.origin.digest === proven.origin.digest && managedOf(next).path === proven.path;
    if (!isProven || this.#missingFiles(change).size > 0)
      return { kind: "undecided", reason: "the device's files were edited" };
    // Until the rename, the old configuration may need the address that its hub has advertised.
    const { advertised } = this.#server;
    advertised.isReadOnly = true;
    // A change that fails is undone, but an evicted message would stay lost.
    const applyDeclared = this.#server.jetstream.service?.declared?.hold();
    await this.#switchTo(next).finally(() => {
      advertised.isReadOnly = false;
      applyDeclared?.();
    });
    this.#noteRunning(withSerial(change.config, change.serial));
    return { kind: "passed", dropped };
  }

  /** Null without a link. */
  #checkPrograms(next: Managed, trial?: AddressTrial): Promise<string[]> | null {
    const { link: hub, name } = this.#owner;
    return (
      hub &&
      checkPrograms({
        server: this.#server,
        name,
        hub,
        recent: this.#recent,
        before: { config: managedOf(this.#process.running()), ...linkRights(hub) },
        after: { config: next, ...(trial?.rights ?? linkRights(hub)) },
      })
    );
  }

  async #switchTo(next: LoadedOptions): Promise<void> {
    const [before, spool] = [this.#process.running(), this.#spool];
    const hasBacklog = (spool?.state.msgs ?? 0) > 0;
    await this.#process.apply(next);
    try {
      if (hasBacklog && this.#spool !== spool)
        throw new Error("the new address has an earlier spool, so the backlog would stay behind");
      this.#staged.commit();
    } catch (error) {
      await this.#process.apply(before);
      throw error;
    }
  }
}

/** An office's checkout may change line endings, or add a byte order mark. */
function isSameText(...texts: [string, string]): boolean {
  const [a, b] = texts.map((text) => text.replaceAll("\r\n", "\n").trim());
  return a === b;
}
