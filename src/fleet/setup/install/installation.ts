/** Decides which files of an archive replace those on the machine, and writes them in a safe order. */
import { printable } from "../../../core/index.ts";
import { serialOf } from "../../contract/change.ts";
import { SetupError, type Warn } from "../errors.ts";
import {
  type Archive,
  DEVICE_CONF,
  DEVICE_CREDS,
  isManaged,
  MANIFEST,
  type Manifest,
  manifestText,
  readManifest,
  SERVER_CONF,
  UNIT,
} from "../archive.ts";
import type { Layout } from "./layout.ts";

/** Each file comes after those that it names, so the server can start after an interruption at any point. */
const LAST = [DEVICE_CONF, SERVER_CONF, MANIFEST];
/** Each renewal changes these, and the office can make them again. */
const RENEWED = new Set([MANIFEST, "hub.pem"]);

export const describe = ({ kind, name, fleet }: Manifest): string =>
  printable(`the ${kind === "device" ? "device" : "hub"} ${name} of the fleet ${fleet}`);

export interface InstallReport {
  /** Whether the machine already was this device or hub. */
  readonly isRepeat: boolean;
  /** The replaced files, each with the path of its copy. */
  readonly copies: ReadonlyMap<string, string>;
}

export function installFiles(
  archive: Archive,
  layout: Layout,
  isForced: boolean,
  warn: Warn,
): InstallReport {
  const { manifest } = archive;
  const { [UNIT]: _unit, [SERVER_CONF]: conf = "", ...others } = archive.files;
  const files = {
    ...others,
    [SERVER_CONF]: layout.withPaths(conf),
    [MANIFEST]: manifestText(archive),
  };
  const installed = installedManifest(layout);
  const isSame =
    installed === null
      ? layout.read(DEVICE_CREDS)?.toString() === (others[DEVICE_CREDS] ?? null) ||
        (manifest.kind !== "device" &&
          layout.read("hub-key.pem")?.toString() === others["hub-key.pem"])
      : installed.name === manifest.name && installed.account === manifest.account;
  const other = isSame ? null : occupant(layout, installed);
  if (other !== null && !isForced)
    throw new SetupError(
      `${layout.dir} has ${other}. To replace it with ${describe(manifest)} from this archive, add --force`,
    );
  if (other !== null) warn(`The data of ${other} stays in place, with any backlog`);
  const isKept = isSame ? newerFiles(archive, layout, installed, warn) : () => false;
  const copies = new Map<string, string>();
  layout.prepare();
  for (const [name, text] of Object.entries(files).sort(
    ([a], [b]) => LAST.indexOf(a) - LAST.indexOf(b),
  )) {
    const current = layout.read(name);
    if (current !== null && isKept(name)) continue;
    if (current !== null && current.toString() !== text && !(isSame && RENEWED.has(name)))
      copies.set(name, keepCopy(layout, name, current));
    layout.write(name, text);
  }
  return { isRepeat: isSame, copies };
}

function installedManifest(layout: Layout): Manifest | null {
  try {
    return readManifest(layout.read(MANIFEST)?.toString() ?? "").manifest;
  } catch {
    return null;
  }
}

/** What the machine is now, or null if its configuration, like the package's, has no leaf links. */
function occupant(layout: Layout, installed: Manifest | null): string | null {
  if (installed !== null) return describe(installed);
  const hasLinks = /^[^#\n]*\b(leaf(nodes)?\s*[:=]?\s*\{|include\s)/im.test(
    layout.read(SERVER_CONF)?.toString() ?? "",
  );
  return hasLinks ? "another device or hub" : null;
}

/** An older archive must undo neither a pushed change nor a revocation. */
function newerFiles(
  { manifest, files }: Archive,
  layout: Layout,
  installed: Manifest | null,
  warn: Warn,
): (name: string) => boolean {
  if (installed !== null && installed.packed > manifest.packed) {
    warn("A newer archive is already installed, so its files stay");
    return () => true;
  }
  const [running, packed] = [layout.read(DEVICE_CONF)?.toString(), files[DEVICE_CONF]].map((text) =>
    serialOf(text ?? ""),
  ) as [number, number];
  if (manifest.kind !== "device" || running <= packed) return () => false;
  warn(
    `The device keeps its device.conf, whose serial ${running} is above the archive's ${packed}`,
  );
  return (name) => isManaged(name) && name !== DEVICE_CREDS;
}

function keepCopy(layout: Layout, name: string, content: Buffer): string {
  for (let number = 1; ; number++) {
    const copy = `${name}.old-${number}`;
    if (layout.read(copy)?.equals(content) === false) continue;
    layout.write(copy, content);
    return layout.path(copy);
  }
}
