/**
 * Replaces a machine's files so that a server which starts at any moment gets either all old ones or all new ones.
 *
 * The old files are copied into `.previous`, and an interim `server.conf` names those copies while the
 * originals change. The final `server.conf` then switches to them. `docs/internals/formats.md` describes these files.
 */
import { basename, dirname, posix, resolve } from "node:path";
import { rewritePaths } from "../../../config/named-files.ts";
import { querySystem } from "../../../platform/system-query.ts";
import { DEVICE_CONF, isManaged, MANAGED, MANIFEST, SERVER_CONF } from "../archive.ts";
import type { Layout } from "./layout.ts";
import { MachineConfig } from "./machine-config.ts";
import type { InstallPlan } from "./plan.ts";

const PREVIOUS = ".previous";
const FOLDERS = ["", `${MANAGED}/`];
const INTERIM = '# Interim file, version 1. Repeat "frond fleet install", which was interrupted.\n';
/** Each renewal changes this, and the office can make it again. */
const RENEWED = "hub.pem";

type Contents = ReadonlyMap<string, string | Buffer>;

const previousOf = (path: string): string =>
  posix.join(posix.dirname(path), PREVIOUS, posix.basename(path));

/** `server.conf` comes last, after the files that it names. */
function writeAll(layout: Layout, files: Contents, nameOf = (name: string) => name): void {
  const order = [DEVICE_CONF, SERVER_CONF];
  for (const [name, content] of [...files].sort(([a], [b]) => order.indexOf(a) - order.indexOf(b)))
    layout.write(nameOf(name), content);
}

function readAll(
  layout: Layout,
  names: readonly string[],
  nameOf = (name: string) => name,
): Contents {
  const contents = new Map<string, Buffer>();
  for (const name of names) {
    const content = layout.read(nameOf(name));
    if (content !== null) contents.set(name, content);
  }
  return contents;
}

const backedUp = (layout: Layout): string[] =>
  FOLDERS.flatMap((folder) => layout.list(folder + PREVIOUS).map((name) => folder + name));

/** Empty unless the backup is complete. */
function readBackup(layout: Layout): Contents {
  const names = backedUp(layout);
  return readAll(layout, names.includes(SERVER_CONF) ? names : [], previousOf);
}

function removeBackup(layout: Layout): void {
  for (const name of [SERVER_CONF, ...backedUp(layout)]) layout.remove(previousOf(name));
  for (const folder of FOLDERS) layout.remove(folder + PREVIOUS);
}

/** Puts the old files back after an interruption. Their copies stay, because a server may be running with them. */
export function recover(layout: Layout): void {
  if (layout.read(SERVER_CONF)?.toString().startsWith(INTERIM))
    writeAll(layout, readBackup(layout));
}

export class Replacement {
  /** The replaced files, each with the path of its lasting copy. */
  readonly copies = new Map<string, string>();
  /** An interrupted run has written these same files, so its backup is the one to go back to. */
  readonly isResumed: boolean;
  readonly #layout: Layout;
  readonly #plan: InstallPlan;
  readonly #old: Contents;
  readonly #added: string[] = [];
  #hasSwitched = false;

  constructor(layout: Layout, plan: InstallPlan) {
    this.#layout = layout;
    this.#plan = plan;
    const changed = [...plan.changes.keys()].filter((name) => name !== MANIFEST);
    const earlier =
      changed.length === 0 && plan.changes.has(MANIFEST) ? readBackup(layout) : new Map();
    this.isResumed = earlier.size > 0;
    // `device.conf` names the files beside it, so its copy needs them all.
    const managed = plan.before
      .namedPaths()
      .filter((path) => dirname(path) === resolve(layout.path(`${MANAGED}/`)))
      .map((path) => `${MANAGED}/${basename(path)}`);
    const names = [
      ...changed,
      SERVER_CONF,
      ...(changed.some(isManaged) ? [DEVICE_CONF, ...managed] : []),
    ];
    this.#old = changed.length === 0 ? earlier : readAll(layout, names);
  }

  apply(): void {
    const [layout, { files, changes, isRepeat }] = [this.#layout, this.#plan];
    layout.prepare();
    if (!this.isResumed) {
      removeBackup(layout);
      writeAll(layout, this.#old, previousOf);
    }
    for (const [name, content] of changes) {
      if (content === null) this.#added.push(name);
      else if (!isRepeat || ![MANIFEST, RENEWED].includes(name)) this.#keepCopy(name, content);
    }
    this.#hasSwitched = true;
    this.#switchTo(new Map([...files].filter(([name]) => name !== MANIFEST)));
  }

  /** Until the manifest is written, the previous archive does not count as an older one. */
  commit(): void {
    const manifest = this.#plan.files.get(MANIFEST);
    if (manifest !== undefined) this.#layout.write(MANIFEST, manifest);
    // The installation is complete even if this fails, and the next one tries again.
    querySystem(() => removeBackup(this.#layout), undefined);
  }

  undo(): void {
    if (this.#added.includes(SERVER_CONF)) this.#layout.remove(SERVER_CONF);
    if (this.#hasSwitched) this.#switchTo(this.#old);
    for (const name of this.#added) this.#layout.remove(name);
    removeBackup(this.#layout);
  }

  #switchTo(files: Contents): void {
    // A configuration that does not parse has no state to protect.
    const interim =
      this.#old.size > 1 && files.has(SERVER_CONF)
        ? querySystem(() => this.#interim(), null)
        : null;
    if (interim !== null) this.#layout.write(SERVER_CONF, INTERIM + interim);
    writeAll(this.#layout, files);
  }

  #interim(): string {
    const layout = this.#layout;
    const { host, file } = new MachineConfig(layout, this.#old);
    const copied = [...this.#old.keys()].map((name) => resolve(layout.path(name)));
    return rewritePaths(host, file, ({ path, at }) =>
      copied.includes(at.length === 0 ? resolve(layout.dir, path) : layout.resolve(path))
        ? previousOf(path)
        : path,
    );
  }

  #keepCopy(name: string, content: Buffer): void {
    for (let number = 1; !this.copies.has(name); number++) {
      const copy = `${name}.old-${number}`;
      const existing = this.#layout.read(copy);
      if (existing?.equals(content) === false) continue;
      if (existing === null) this.#added.push(copy);
      this.#layout.write(copy, content);
      this.copies.set(name, this.#layout.path(copy));
    }
  }
}
