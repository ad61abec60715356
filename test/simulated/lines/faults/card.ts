/**
 * Puts every `NodeDisk` of this process on one simulated disk, and fails chosen operations there.
 * Only the locks, and the small files that the server writes beside its logs, use a real folder.
 */
import { clock } from "../virtual-time.ts";

const { guarded, loggingRequester } = await import("../../../../src/core/runtime/guard.ts");
const { NodeDisk } = await import("../../../../src/storage/node/index.ts");
const { UnopenedFile, readFile, SimulatedDisk, StorageError } =
  await import("../../../../src/storage/index.ts");

const BLOCKING = [
  "list",
  "size",
  "read",
  "truncate",
  "syncBlocking",
  "hasDroppedWrites",
  "rename",
] as const;
const COMPLETING = ["readInBackground", "write", "sync", "syncFolder", "remove"] as const;
export type Operation = (typeof BLOCKING)[number] | (typeof COMPLETING)[number];

/** What an operation fails with. The ordinary `Error` stands for a bug, so it is always thrown. */
export const ERRORS = {
  "an I/O error": (): Error => new StorageError("io", "injected fault"),
  "an unreadable sector": (): Error => new StorageError("unreadable", "injected fault"),
  "a failed open": (): Error => new UnopenedFile("injected fault"),
  "a lack of descriptors": (): Error => new StorageError("busy", "injected fault"),
  "an ordinary Error": (): Error => new Error("injected fault"),
};

export interface Fault {
  readonly path: string;
  /** "all" is a lost inode: every operation fails on the path, and on everything below it. */
  readonly operation: Operation | "all";
  readonly error: keyof typeof ERRORS;
}

type Done = (...result: unknown[]) => void;

export type Files = ReadonlyMap<string, Uint8Array>;
export const isWithin = (path: string, folder: string): boolean =>
  `${path}/`.startsWith(`${folder}/`);

export class Card {
  disk = newDisk();
  fault: Fault | null = null;
  /** The operations that were tried on each path. */
  readonly tried = new Map<string, Set<Operation>>();
  readonly #root: string;
  /** The top folders that have a disk of their own, and the operations in flight there. */
  readonly #machines = new Map<string, { disk: Card["disk"]; pending: Set<Done> }>();

  /** Paths on the card are relative to the real folder `root`. */
  constructor(root: string) {
    this.#root = root;
    const run = this.#run.bind(this);
    for (const operation of [...BLOCKING, ...COMPLETING]) {
      Reflect.set(
        NodeDisk.prototype,
        operation,
        function (this: InstanceType<typeof NodeDisk>, path: string, ...rest: unknown[]) {
          const more = operation === "rename" ? [this.describe(rest[0] as string)] : [];
          return run(operation, [this.describe(path), ...more], rest.slice(more.length));
        },
      );
    }
    Object.assign(NodeDisk.prototype, { mayBlockOnRead: () => false, freeBytes: () => 2 ** 40 });
  }

  get files(): Files {
    return new Map(
      this.disk.paths().map((path) => [path, readFile(this.disk, path) as Uint8Array]),
    );
  }

  set files(files: Files) {
    this.disk = newDisk();
    for (const [path, bytes] of files) this.disk.write(path, 0, bytes, () => {});
  }

  /** Gives a top folder a disk of its own. */
  addMachine(folder: string): Card["disk"] {
    const disk = newDisk();
    this.#machines.set(folder, { disk, pending: new Set() });
    return disk;
  }

  /** Cuts the power of a machine's disk. Its operations fail until `stop` has ended its server. */
  async cutPower(folder: string, stop: () => Promise<void>): Promise<void> {
    const machine = this.#machines.get(folder);
    machine?.disk.powerOff();
    this.fault = { path: folder, operation: "all", error: "an I/O error" };
    for (const done of machine?.pending ?? []) done(ERRORS["an I/O error"](), 0);
    await stop();
    this.fault = null;
  }

  #apply(operation: Operation, paths: string[], rest: unknown[]): unknown {
    const { disk = this.disk, pending } = this.#machines.get(paths[0]?.split("/")[0] ?? "") ?? {};
    const tracked = rest.map((argument) => {
      if (typeof argument !== "function" || pending === undefined) return argument;
      const done: Done = (...result) => void (pending.delete(done) && argument(...result));
      pending.add(done);
      return done;
    });
    return Reflect.apply(Reflect.get(disk, operation), disk, [...paths, ...tracked]);
  }

  #run(operation: Operation, fullPaths: string[], rest: unknown[]): unknown {
    const paths = fullPaths.map((path) => path.slice(this.#root.length + 1));
    for (const path of paths)
      this.tried.set(path, (this.tried.get(path) ?? new Set<Operation>()).add(operation));
    const { fault } = this;
    const isHit = (path: string): boolean =>
      fault?.operation === "all"
        ? isWithin(path, fault.path)
        : fault?.operation === operation && path === fault.path;
    if (fault === null || !paths.some(isHit)) return this.#apply(operation, paths, rest);
    const error = ERRORS[fault.error]();
    const done = rest.find((argument) => typeof argument === "function");
    if (done === undefined || !(error instanceof StorageError)) throw error;
    return done(error, 0);
  }
}

/** Like a real disk, it keeps the exception of a completion from ending the process. */
function newDisk(): InstanceType<typeof SimulatedDisk> {
  const after = (delay: number, task: () => void) => {
    const alarm = clock.after(
      delay,
      guarded(
        loggingRequester(() => {}),
        "a disk operation",
        task,
      ),
    );
    return () => clock.cancel(alarm);
  };
  return new SimulatedDisk({
    after,
    defer: (task) => after(0, task),
    random: Math.random,
    log() {},
  });
}
