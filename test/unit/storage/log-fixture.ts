/** A log of texts on a simulated disk. */
import {
  Log,
  type LogOptions,
  readFile,
  RecordView,
  SimulatedDisk,
} from "../../../src/storage/index.ts";
import { VirtualHost } from "./virtual-host.ts";

export interface Fixture {
  readonly disk: SimulatedDisk;
  host: VirtualHost;
  log: Log;
  append(...texts: string[]): number[];
  crash(between?: () => void): void;
  texts(): string[];
  segments(): string[];
  find(text: string): [path: string, position: number] | null;
}

export function setUp(options: Partial<LogOptions> = {}): Fixture {
  const first = new VirtualHost();
  const disk = new SimulatedDisk(first);
  const open = (host: VirtualHost) =>
    new Log({ disk, host, folder: "log", label: "test", syncInterval: 60_000, ...options });
  const it = {
    disk,
    host: first,
    log: open(first),
    append: (...texts: string[]) => texts.map((text) => it.log.append(Buffer.from(text))),
    /** Kills the process, lets `between` change the files, and starts again. */
    crash(between = () => {}) {
      disk.kill((it.host = new VirtualHost()));
      between();
      it.log = open(it.host);
    },
    texts() {
      const texts: string[] = [];
      const record = new RecordView();
      for (let seq = it.log.index.next(0); seq !== 0; seq = it.log.index.next(seq + 1)) {
        if (!it.log.read(seq, record)) continue;
        texts.push(Buffer.from(record.bytes.subarray(record.start, record.end)).toString());
      }
      return texts;
    },
    segments: () => disk.paths().filter((path) => path.endsWith(".log")),
    find(text: string): [string, number] | null {
      const places = disk.paths().map((path): [string, number] => {
        return [path, Buffer.from(readFile(disk, path) ?? []).indexOf(text)];
      });
      return places.find(([, at]) => at >= 0) ?? null;
    },
  };
  return it;
}

export const numbered = (count: number, size = 0): string[] =>
  Array.from({ length: count }, (_, i) => `<record ${i + 1}>`.padEnd(size, "."));
