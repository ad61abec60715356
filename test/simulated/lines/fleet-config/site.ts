/** A fleet's device on a simulated line, with real configuration files that the office changes. */
import { deepEqual, equal, match } from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import type { LoadedOptions } from "../../../../src/config/index.ts";
import type { RequestOptions } from "../../../../src/office/manager/index.ts";
import type { Connector } from "../../../../src/runtime/platform.ts";
import type { FrondServer } from "../../../../src/server/server.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { finished, FleetSite, type FleetSiteOptions, MINUTE, SECOND } from "../fleet-site.ts";
import { run, settled } from "../virtual-time.ts";
import { type Files, readFiles, writeFiles } from "./files.ts";

const { ensureConfigKey, signChange } = await import("../../../../src/office/setup/signing.ts");
const { OptionsSource } = await import("../../../../src/cli/server/options-source.ts");
const { oneAtATime } = await import("../../../../src/cli/server/reloads.ts");
const { configSupport } = await import("../../../../src/server/fleet/remote-config.ts");
const { nodeHost } = await import("../../../../src/platform/host.ts");
// Virtual time would race ahead while a module loads.
await import("../../../../src/server/reload.ts");

export const KEY = ensureConfigKey(join(directory(), "key"));
export const OTHER_KEY = ensureConfigKey(join(directory(), "key"));
export const SPOOL = 'subjects: ["telemetry.>"], confirm: stream, store: memory';

/** The parts of `device.conf`. Each host leads to the site's hub, unless it is in `routes`. */
export interface Parts {
  readonly hosts?: readonly string[];
  readonly login?: string;
  readonly keys?: readonly { publicKey: string }[];
  readonly fleet?: string;
  readonly spool?: string | null;
  readonly remote?: string;
  readonly leafnodes?: string;
  readonly top?: string;
}

export function configText(parts: Parts = {}): string {
  const { hosts = ["old"], login = "pump:p", keys = [KEY], spool = SPOOL } = parts;
  const urls = hosts.map((host, i) => `tls://${i === 0 ? `${login}@` : ""}${host}:7422`);
  return `${parts.top ?? ""}
    leafnodes { ${parts.leafnodes ?? ""}
      remotes: [{ urls: ${JSON.stringify(urls)}
        fleet { config_keys: [${keys.map(({ publicKey }) => publicKey).join()}]\n${parts.fleet ?? ""}\n}
        ${spool === null ? "" : `spool { ${spool} }`}
        ${parts.remote ?? ""}
    }] }\n`;
}

export function sign(serial: number, parts: Parts = {}, files: Files = {}, key = KEY): string {
  const folder = directory();
  writeFiles(folder, files);
  return signChange(
    key,
    serial,
    configText(parts),
    Object.keys(files).map((name) => join(folder, name)),
  );
}

export class ManagedSite {
  site!: FleetSite;
  readonly main = join(directory(), "server.conf");
  readonly folder = join(this.main, "../config");
  readonly routes = new Map<string, Connector["connect"]>([
    ["dead", () => Promise.reject(new Error("connection refused"))],
    ["silent", () => new Promise(() => {})],
  ]);
  /** Called when the server has reloaded, and before a change's rename. */
  onApplied = (): unknown => undefined;
  readonly #source = new OptionsSource(this.main, { serverName: "pump" }, nodeHost());
  readonly #betweenReloads = oneAtATime();
  readonly #answered = new Set<string>();
  #running!: LoadedOptions;
  #requests = 0;

  static async online(
    t: TestContext,
    options: Partial<FleetSiteOptions> = {},
    parts: Parts = {},
  ): Promise<ManagedSite> {
    const owner = new ManagedSite();
    writeFileSync(owner.main, 'include "config/device.conf"\n');
    owner.files = { "device.conf": configText(parts), "ca.pem": "first" };
    owner.site = await FleetSite.online(t, { ...options, owner });
    owner.site.office.subscribe("fleet.result.pump.*", (m) => owner.#answered.add(m.subject));
    return owner;
  }

  get files(): Files {
    return readFiles(this.folder);
  }

  set files(files: Files) {
    rmSync(this.folder, { recursive: true, force: true });
    mkdirSync(this.folder);
    writeFiles(this.folder, files);
  }

  /** The serial and the address in the fleet's list. */
  async listed(): Promise<unknown[]> {
    const [row] = (await finished(this.site.manager.list())).devices;
    return [row?.config, row?.hub_url];
  }

  load(): LoadedOptions {
    return (this.#running = this.#source.load());
  }

  created(server: FrondServer): void {
    const line = { ...server.platform };
    server.platform.connector = (settings) => ({
      connect: (url, options) =>
        this.routes.get(url.host)?.(url, options) ?? line.connector(settings).connect(url, options),
    });
    server.fleet.loadConfigSupport = () =>
      Promise.resolve(
        configSupport(server, {
          betweenReloads: this.#betweenReloads,
          running: () => this.#running,
          loadWith: (path, text) => this.#source.loadWith(path, text),
          apply: (next) => this.#apply(next),
        }),
      );
  }

  /** Adds a line to `server.conf`, and reloads. */
  reload(line = ""): Promise<void> {
    writeFileSync(this.main, `${readFileSync(this.main, "utf8")}${line}\n`);
    return settled(this.#betweenReloads(() => this.#apply(this.#source.load())));
  }

  /** The files stay as they are at this moment. */
  async cutPower(): Promise<void> {
    const { files } = this;
    await this.site.cutPower();
    this.files = files;
  }

  async send(change: string, options: RequestOptions = {}): Promise<string> {
    const id = `r${++this.#requests}`;
    await finished(this.site.manager.request("pump", "frond.config", change, { ...options, id }));
    return id;
  }

  /** Waits until a change's files are written. */
  async proving(): Promise<void> {
    await this.site.until("a proof", () => ".device.conf.next" in this.files, 120 * MINUTE);
  }

  /** Waits for a result, and returns `state: answer`. */
  async outcome(id: string): Promise<string> {
    await this.site.until(id, () => this.#answered.has(`fleet.result.pump.${id}`), 120 * MINUTE);
    await run(SECOND);
    const { state, data } = await this.site.result(id);
    return `${state}: ${new TextDecoder().decode(data)}`;
  }

  async accepts(change: string): Promise<void> {
    match(await this.outcome(await this.send(change)), /^done: serial \d+ is in use$/);
  }

  /** Also checks that the files, the options and the link stay. */
  async refuses(change: string, reason: RegExp): Promise<void> {
    const { device } = this.site;
    const [files, options, link] = [this.files, device.options, device.remotes.all[0]?.link?.id];
    match(await this.outcome(await this.send(change)), new RegExp(`^failed: .*${reason.source}`));
    deepEqual(this.files, files);
    equal(device.options, options);
    equal(device.remotes.all[0]?.link?.id, link);
  }

  async #apply(next: LoadedOptions): Promise<void> {
    await this.site.device.reload(next.options, next.origin);
    this.#running = next;
    await this.onApplied();
  }
}
