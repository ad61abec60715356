/** A harness whose disk has the recorded store directory of a nats-server. */
import { openStorage } from "../../../../src/jetstream/index.ts";
import type { StreamStorage } from "../../../../src/jetstream/store/index.ts";
import { readFile, StorageError } from "../../../../src/storage/index.ts";
import { Harness } from "../harness.ts";
import { RECORDED } from "./recorded.ts";

interface Folder {
  readonly h: Harness;
  readonly isUntouched: () => boolean;
  /** Returns the log, or the reason for not starting. */
  readonly start: () => string;
}

/** The account is renamed to that of the harness. */
export function withFolder(change: (files: Map<string, Buffer>) => void = () => {}): Folder {
  const files = new Map(
    Object.entries(RECORDED.files).map(([path, data]) => [path, Buffer.from(data, "base64")]),
  );
  change(files);
  const h = new Harness();
  const own = (path: string): string => path.replace("$G", "A");
  for (const [path, bytes] of files) h.disk.write(own(path), 0, bytes, () => {});
  return {
    h,
    isUntouched: () =>
      [...files].every(([path, bytes]) =>
        bytes.equals(readFile(h.disk, own(path)) ?? Buffer.alloc(0)),
      ),
    start: (): string => {
      const { clock: host, disk } = h;
      host.wait((done) => h.js.stop(done));
      const result = host.wait<StreamStorage | StorageError>((done) =>
        openStorage({ host, disk, syncInterval: 1000 }, done),
      );
      if (!(result instanceof StorageError)) host.wait((done) => result.close(done));
      h.restart({ kill: true });
      return result instanceof StorageError ? `refused: ${result.message}` : host.lines.join("\n");
    },
  };
}
