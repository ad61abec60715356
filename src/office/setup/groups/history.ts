/** Keeps each text that was issued or pushed: `history/SERIAL.conf`, and `history/SERIAL/GROUP.conf` for each group. */
import { readdirSync } from "node:fs";
import { configHash, serialOf, withSerial } from "../../../fleet/contract/change.ts";
import type { StreamDevice } from "../../../fleet/contract/rows.ts";
import { type Managed, managedOf } from "../../../server/fleet/config-rules.ts";
import { makeFoldersDurably } from "../../../platform/files/durable-folders.ts";
import { nodeHost } from "../../../platform/host.ts";
import { DEVICE_CONF, readArchive, SERVER_CONF } from "../archive.ts";
import type { FleetFolder } from "../folder.ts";
import { loadPacked } from "../packed-config.ts";
import { deviceServerConf } from "../templates.ts";
import { boundTo, type GroupConfig, type Shared } from "./group-config.ts";

const HISTORY = "history";

/** The `config_hash` of a device that runs the text. */
export const hashOf = (text: string): string => configHash(text, (one) => nodeHost().sha256(one));

export class History {
  readonly #folder: FleetFolder;
  readonly #shared: Shared;
  readonly #groupTexts = new Map<number, string[]>();
  readonly #loaded = new Map<string, Managed>();

  constructor(folder: FleetFolder, shared: Shared) {
    this.#folder = folder;
    this.#shared = shared;
  }

  write(serial: number, configs: readonly GroupConfig[]): void {
    const folder = this.#folder;
    makeFoldersDurably(folder.path(HISTORY));
    folder.write(`${HISTORY}/${serial}.conf`, withSerial(this.#shared.text, serial));
    for (const { group, text } of configs) {
      if (group === null) continue;
      const file = `${HISTORY}/${serial}/${group.name}.conf`;
      if (folder.has(file) && folder.read(file) === text) continue;
      makeFoldersDurably(folder.path(`${HISTORY}/${serial}`));
      folder.write(file, text);
    }
  }

  /** The configuration that a device runs, if the folder has its text and that still loads. */
  async runningOn(device: StreamDevice): Promise<Managed | null> {
    const text = await this.#textOn(device).catch(() => undefined);
    return text === undefined ? null : this.#load(text);
  }

  /** Every configuration that a device may have. Null stands for one that is lost, or no longer loads. */
  all(): (Managed | null)[] {
    const folder = this.#folder;
    // A folder from 0.6.0 lacks its first texts.
    if (!folder.has(`${HISTORY}/0.conf`)) return [null];
    return readdirSync(folder.path(HISTORY))
      .filter((file) => /^\d+\.conf$/.test(file))
      .flatMap((file) => {
        const plain = this.#load(folder.read(`${HISTORY}/${file}`));
        const ofGroups = this.#groupTextsOf(Number.parseInt(file, 10)).map((one) =>
          this.#load(one),
        );
        // A text that needs a group's variables has gone to no device by itself.
        return plain === null && ofGroups.length > 0 ? ofGroups : [plain, ...ofGroups];
      });
  }

  #load(text: string): Managed | null {
    try {
      const files = {
        [SERVER_CONF]: deviceServerConf(this.#folder.record, "device", this.#shared.ports),
        [DEVICE_CONF]: text,
      };
      const managed = this.#loaded.getOrInsertComputed(text, () =>
        managedOf(loadPacked("device", files)),
      );
      return managed;
    } catch {
      return null;
    }
  }

  /** The device may since have moved, so its hash tells which group's text it has. */
  async #textOn({
    name,
    config = 0,
    config_hash: hash,
  }: StreamDevice): Promise<string | undefined> {
    const [folder, file] = [this.#folder, `${HISTORY}/${config}.conf`];
    const text = folder.has(file)
      ? folder.read(file)
      : ((await readArchive(folder.path(`devices/${name}.tar`))).files[DEVICE_CONF] ?? "");
    const ofGroups = this.#groupTextsOf(config);
    if (hash === undefined)
      return ofGroups.length === 0 && serialOf(text) === config ? text : undefined;
    return hashOf(text) === hash
      ? text
      : ofGroups.find((one) => hashOf(boundTo(one, name)) === hash);
  }

  #groupTextsOf(serial: number): string[] {
    const [folder, dir] = [this.#folder, `${HISTORY}/${serial}`];
    const texts =
      this.#groupTexts.get(serial) ??
      (folder.has(dir) ? readdirSync(folder.path(dir)) : [])
        .filter((file) => file.endsWith(".conf"))
        .map((file) => folder.read(`${dir}/${file}`));
    this.#groupTexts.set(serial, texts);
    return texts;
  }
}
