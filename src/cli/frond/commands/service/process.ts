/**
 * Runs `frond service start`: the account service with its own hub, or beside an external one.
 * Logging and signals work as in `frond-server`.
 */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { mistakeWarnings, validateOptions } from "../../../../config/index.ts";
import { NodeCrypto } from "../../../../platform/crypto/crypto.ts";
import { FrondServer } from "../../../../server/server.ts";
import { readServiceFolder, type ServiceFolder } from "../../../../service/setup/folder.ts";
import { hubAddresses } from "../../../../service/setup/hub-addresses.ts";
import { accountsFolder } from "../../../../service/store/node-disk.ts";
import { ServiceThread } from "../../../../service/service-thread.ts";
import { bannerLines } from "../../../server/banner.ts";
import { writePidFile } from "../../../server/process-files.ts";
import { sharedReloads } from "../../../server/reloads.ts";
import { ServerLog } from "../../../server/server-log.ts";
import { trapSignals } from "../../../server/signals.ts";
import { CliError, errorText } from "../../errors.ts";

/** Runs until a signal ends the process. Rejects if it cannot start. */
export async function startService(dir: string, hubUrl: string | null): Promise<void> {
  const root = resolve(dir);
  if (!existsSync(join(root, "service.conf"))) {
    throw new CliError(`${root} is not a service folder: make one with frond service init`);
  }
  const crypto = new NodeCrypto();
  const folder = readServiceFolder(root, crypto);
  const log = await ServerLog.open(folder.hub.options);
  await new ServiceProcess(folder, hubUrl, log, crypto).run();
}

class ServiceProcess {
  readonly #hubUrl: string | null;
  readonly #log: ServerLog;
  readonly #crypto: NodeCrypto;
  #folder: ServiceFolder;
  #hub: FrondServer | null = null;
  #service: ServiceThread | null = null;
  #starting: Promise<ServiceThread> | null = null;
  #stopping = false;
  readonly #nextReload = sharedReloads(() => this.#reload());

  constructor(folder: ServiceFolder, hubUrl: string | null, log: ServerLog, crypto: NodeCrypto) {
    this.#folder = folder;
    this.#hubUrl = hubUrl;
    this.#log = log;
    this.#crypto = crypto;
  }

  async run(): Promise<void> {
    this.#trap();
    const { pidFile } = this.#folder.hub.options;
    if (pidFile !== null) writePidFile(pidFile);
    // Start the hub in a microtask, so that the service's thread starts first and can answer while
    // the hub loads its accounts.
    const hub = this.#hubUrl ?? Promise.resolve().then(() => this.#startHub());
    try {
      this.#starting = ServiceThread.start({
        dir: this.#folder.dir,
        hub,
        log: (level, text) => this.#log.log(level, "", text),
        crashed: (error) => this.#crashed(error),
      });
      this.#service = await this.#starting;
    } catch (error) {
      // A signal may have interrupted the start.
      if (this.#stopping) return forever();
      if (typeof hub !== "string") await hub.then((it) => it.stop()).catch(() => undefined);
      throw error;
    }
    for (const line of this.#addresses()) this.#notice(line);
    this.#notice("Service is ready");
    return forever();
  }

  async #startHub(): Promise<FrondServer> {
    const { options, origin } = this.#folder.hub;
    const [fault] = validateOptions(options);
    if (fault !== undefined) throw new CliError(fault);
    const sharedTokens = accountsFolder(this.#folder.service.store);
    const hub = new FrondServer(options, { logger: this.#log, origin, sharedTokens });
    hub.onReloadRequest = this.#nextReload;
    for (const { level, text } of bannerLines(options, origin, hub.engine.options)) {
      this.#log.log(level, "", text);
    }
    await hub.start();
    this.#hub = hub;
    return hub;
  }

  #addresses(): readonly string[] {
    const { client, leaf } = hubAddresses(this.#folder);
    const hub = this.#hubUrl === null ? client : withoutSecrets(this.#hubUrl);
    return [
      `Account service: ${this.#folder.publicUrl}/jwt/v1`,
      ...(hub === null ? [] : [`Hub: ${hub}`]),
      ...(leaf === null ? [] : [`Leaf nodes: ${leaf}`]),
    ];
  }

  #trap(): void {
    const stop = (): void => void this.#stop();
    trapSignals({
      trapped: (name) => this.#notice(`Trapped "${name}" signal`),
      interrupt: stop,
      terminate: stop,
      reopen: () => this.#log.reopen(),
      lameDuck: () => {
        void (this.#hub?.lameDuck() ?? Promise.resolve()).then(stop);
      },
      reload: () => void this.#tryReload(),
      crashed: (error) => this.#crashed(error),
    });
  }

  #crashed(error: unknown): void {
    const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
    this.#log.log("fatal", "", text);
    void this.#exit(1);
  }

  async #tryReload(): Promise<void> {
    try {
      await this.#nextReload();
    } catch (error) {
      if (this.#stopping) return;
      this.#log.log("error", "", `Failed to reload the service: ${errorText(error)}`);
    }
  }

  /** Reloads the folder. It is validated completely first, so a broken file changes nothing. */
  async #reload(): Promise<void> {
    await this.#starting;
    if (this.#stopping || this.#service === null) return;
    const next = readServiceFolder(this.#folder.dir, this.#crypto);
    const { options, origin } = next.hub;
    const [fault] = validateOptions(options);
    if (fault !== undefined) throw new CliError(fault);
    for (const text of mistakeWarnings(origin.places)) this.#log.log("warn", "", text);
    await this.#hub?.reload(options, origin);
    await this.#log.change(options);
    this.#folder = next;
    await this.#service.reload();
    this.#notice("Reloaded the service");
  }

  async #stop(): Promise<void> {
    // A second signal exits immediately.
    if (this.#stopping) process.exit(0);
    this.#stopping = true;
    await this.#service?.stop();
    await this.#hub?.stop();
    await this.#exit(0);
  }

  async #exit(code: number): Promise<void> {
    await this.#log.close();
    process.exit(code);
  }

  #notice(text: string): void {
    this.#log.log("notice", "", text);
  }
}

const forever = (): Promise<never> => new Promise(() => undefined);

const withoutSecrets = (url: string): string => url.replace(/:\/\/[^/]*@/g, "://");
