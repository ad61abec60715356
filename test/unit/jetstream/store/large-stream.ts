/** A stream with small segments on a simulated disk, so that a few thousand messages make it large. */
import { deepEqual, ok } from "node:assert/strict";
import { type MessageStore, StreamCatalog } from "../../../../src/jetstream/store/index.ts";
import {
  type Cipher,
  type Completion,
  readFile,
  SimulatedDisk,
  TableCache,
} from "../../../../src/storage/index.ts";
import { Random, VirtualHost } from "../../storage/virtual-host.ts";
import { checkIndex, contents, put } from "./messages.ts";

export const SEGMENT_BYTES = 4096;
export const CACHE_BYTES = 4000;

class MeteredDisk extends SimulatedDisk {
  bytesRead = 0;
  bytesWritten = 0;
  readonly pathsRead = new Set<string>();
  /** For each change of the checkpoint, the segments and tables that were not synced then. */
  readonly unsyncedAtCheckpoints: string[][] = [];
  readonly #unsynced = new Set<string>();

  override write(path: string, position: number, bytes: Uint8Array, done: Completion): void {
    this.bytesWritten += bytes.length;
    if (/\.(log|idx)$/.test(path)) this.#unsynced.add(path);
    if (path.endsWith("/index")) this.unsyncedAtCheckpoints.push([...this.#unsynced]);
    super.write(path, position, bytes, done);
  }

  override sync(path: string, done: Completion): void {
    super.sync(path, (error) => {
      this.#unsynced.delete(path);
      done(error);
    });
  }

  override rename(from: string, to: string): void {
    if (to.endsWith("/index")) this.unsyncedAtCheckpoints.push([...this.#unsynced]);
    super.rename(from, to);
  }

  override read(path: string, position: number, into: Uint8Array): number {
    this.bytesRead += into.length;
    this.pathsRead.add(path);
    return super.read(path, position, into);
  }
}

export class LargeStream {
  host = new VirtualHost();
  readonly disk = new MeteredDisk(this.host);
  cipher: Cipher | null = null;
  tables = new TableCache(CACHE_BYTES);
  catalog = this.#open();
  store: MessageStore = this.catalog.create("A", "S", "file", "{}");

  /** Five devices take turns, with two sensors each. */
  fill(count: number): this {
    for (let i = 0; i < count; i++) {
      const seq = this.store.lastSeq + 1;
      put(this.store, `d${seq % 5}.s${seq % 2}`, `<${seq}>`.padEnd(100), { time: seq });
      if (i % 20 === 0) this.host.run(20);
    }
    this.host.run(2500);
    return this;
  }

  /** The disk's counters then show what the start has read. */
  restart(how: "stop" | "kill", between = (): void => {}): this {
    if (how === "stop") this.host.wait((done) => this.catalog.close(done));
    else this.store.flush();
    this.host = new VirtualHost(new Random(Math.floor(this.host.random() * 2 ** 31)));
    this.disk.kill(this.host);
    between();
    this.disk.bytesRead = 0;
    this.disk.pathsRead.clear();
    this.tables = new TableCache(CACHE_BYTES);
    this.catalog = this.#open();
    const store = this.catalog.recover("A")[0]?.store;
    ok(store, "the stream is online");
    this.store = store;
    return this;
  }

  /** Checks that a restart changes nothing, and returns the bytes that the start has read. */
  survives(how: "stop" | "kill", between?: () => void): number {
    const before = [contents(this.store), this.store.lastTime(), this.store.lost];
    const { bytesRead } = this.restart(how, between).disk;
    const found = contents(this.store);
    deepEqual([found, this.store.lastTime(), this.store.lost], before);
    checkIndex(this.store, found);
    return bytesRead;
  }

  files(ending: string): string[] {
    return this.disk
      .paths()
      .filter((path) => path.endsWith(ending))
      .sort();
  }

  bytesOf(path: string): Buffer {
    return Buffer.from(readFile(this.disk, path) ?? []);
  }

  holders(text: string): string[] {
    return this.disk.paths().filter((path) => this.bytesOf(path).includes(text));
  }

  /** Returns the path of its segment. */
  damageMessage(seq: number): string {
    const [path = ""] = this.holders(`<${seq}> `);
    this.disk.flipBit(path, this.bytesOf(path).indexOf(`<${seq}> `));
    return path;
  }

  #open(): StreamCatalog {
    const { host, disk, cipher, tables } = this;
    return new StreamCatalog({ host, disk, cipher, tables, segmentBytes: SEGMENT_BYTES });
  }
}
