/** The syncs of servers with real files: they can be slow or fail, and a power cut keeps only what they have covered. */
import { globSync, readFileSync, statSync, writeFileSync } from "node:fs";
import type { TestContext } from "node:test";
import { useVirtualDisk } from "../virtual-disk.ts";
import { clock } from "../virtual-time.ts";

const { StorageError } = await import("../../../../src/storage/index.ts");
const { NodeDisk } = await import("../../../../src/storage/node/node-disk.ts");

type Disk = InstanceType<typeof NodeDisk>;
type Done = (error: InstanceType<typeof StorageError> | null) => void;

/** A file keeps this when it is renamed. */
function identityOf(file: string): string | null {
  const stats = statSync(file, { bigint: true, throwIfNoEntry: false });
  return stats === undefined ? null : `${stats.ino} ${stats.birthtimeNs}`;
}

export class Disks {
  /** The time of a sync, and whether it fails, by the server's folder. */
  readonly syncTimes = new Map<string, number>();
  readonly failing = new Set<string>();
  /** The folders whose disks refuse each write. */
  readonly full = new Set<string>();
  readonly #synced = new Map<string | null, Buffer>();

  constructor(t: TestContext) {
    useVirtualDisk(t);
    const sync = (file: string, done: Done): void => {
      const isHere = (folder: string): boolean => file.startsWith(`${folder}/`);
      const time = [...this.syncTimes].find(([folder]) => isHere(folder))?.[1] ?? 0.5;
      const identity = identityOf(file);
      const content = identity === null ? Buffer.of() : readFileSync(file);
      clock.after(time, () => {
        if ([...this.failing].some(isHere)) return done(new StorageError("io", "EIO: i/o error"));
        this.#synced.set(identity, content);
        done(null);
      });
    };
    t.mock.method(NodeDisk.prototype, "sync", function (this: Disk, path: string, done: Done) {
      sync(this.describe(path), done);
    });
    const { full } = this;
    const write = Reflect.get(NodeDisk.prototype, "write");
    t.mock.method(
      NodeDisk.prototype,
      "write",
      function (this: Disk, ...args: Parameters<typeof write>) {
        const file = this.describe(args[0]);
        if (![...full].some((folder) => file.startsWith(`${folder}/`))) write.apply(this, args);
        else args[3](new StorageError("full", "ENOSPC: no space left on device"));
      },
    );
  }

  /** Returns a function that gives the logs in the folder their present synced contents. */
  cutPower(folder: string): (copy: string) => void {
    const logs = globSync("**/*.log", { cwd: folder }).map(
      (path) => [path, this.#synced.get(identityOf(`${folder}/${path}`)) ?? ""] as const,
    );
    return (copy) => {
      for (const [path, content] of logs) writeFileSync(`${copy}/${path}`, content);
    };
  }

  /** A server starts from these files, so they are on its disk. */
  adopt(folder: string): void {
    for (const file of globSync(`${folder}/**/*.log`))
      this.#synced.set(identityOf(file), readFileSync(file));
  }
}
