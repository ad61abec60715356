/** Imports, once, the streams that a nats-server left in the store directory. It only reads them. */
import { friendlyBytes, utf8Bytes } from "../../core/index.ts";
import { folderName, MalformedError, readHint, replaceFile } from "../../storage/index.ts";
import {
  StorageError,
  textOf,
  type Disk,
  type Steps,
  type StorageHost,
} from "../../storage/index.ts";
import { ROOT, type StreamStorage } from "../store/index.ts";
import { settingsOf } from "../stream/config.ts";
import { encodeStreamMeta, type StreamMeta } from "../stream/meta.ts";
import { ForeignStream } from "./foreign-stream.ts";

/** Progress is logged after this many bytes. */
const PROGRESS_BYTES = 64 * 1024 * 1024;

/** Throws a `StorageError` if a stream cannot be imported. The server must then not start. */
export function* importForeignStreams(
  disk: Disk,
  host: StorageHost,
  storage: StreamStorage,
): Steps {
  for (const account of disk.list("").sort()) {
    if (account === ROOT) continue;
    // nats-server marks a stream as deleted by a dot before its name.
    for (const name of disk.list(`${account}/streams`).sort()) {
      const stream = name.startsWith(".") ? null : new ForeignStream(disk, host, account, name);
      try {
        if (stream?.exists === true) yield* importOnce(disk, host, storage, stream);
      } catch (error) {
        if (!(error instanceof MalformedError || error instanceof StorageError)) throw error;
        const folder = disk.describe(`${account}/streams/${name}`);
        throw new StorageError(
          error instanceof StorageError ? error.code : "io",
          `cannot import the nats-server stream in ${folder}: ${error.message}. ` +
            "The files are unchanged. Fix the cause, or save the stream with `nats backup` on " +
            "nats-server, move the folder away, and restore the backup on Frond",
        );
      }
    }
  }
}

/**
 * A receipt keeps a stream from being imported again after it was deleted in Frond. It holds the
 * state of the original's last block, so that later writes by nats-server are noticed. A second
 * receipt says that the indexes of a nats-server before 2.10 have been checked.
 */
function* importOnce(
  disk: Disk,
  host: StorageHost,
  storage: StreamStorage,
  stream: ForeignStream,
): Steps {
  const meta = stream.readMeta();
  const path = `${ROOT}/imported/${folderName(`${stream.label} ${meta.created}`)}`;
  const indexReceipt = `${path}.idx`;
  const last = stream.blocks.at(-1);
  const fingerprint = `${last?.number ?? 0} ${last?.size ?? 0}\n`;
  const receipt = readHint(disk, path);
  const place = disk.describe(stream.folder);
  if (disk.size(path) >= 0) {
    if (receipt !== null && textOf(receipt) !== fingerprint)
      return host.log("warn", `  ${place} has changed since its import; the changes are ignored`);
    if (disk.size(indexReceipt) >= 0 || !stream.hasBlockIndexes) return;
    try {
      yield* correctCopy(host, storage, stream, meta, path);
      yield* replaceFile(disk, indexReceipt, utf8Bytes(fingerprint));
    } catch (error) {
      // The copy is usable as it is, so a full disk must not keep the server from starting.
      if (!(error instanceof StorageError)) throw error;
      const what = `Cannot check stream '${stream.label}' for messages that nats-server had removed`;
      host.log("warn", `  ${what}: ${error.message}. The next start tries again`);
    }
    return;
  }
  const existing = storage.recover(stream.account).find(({ name }) => name === stream.name);
  if (existing === undefined) yield* copyStream(host, storage, stream, meta);
  else if (existing.store?.meta !== encodeStreamMeta(meta)) {
    host.log("warn", `  ${place} is not imported, because stream '${stream.label}' already exists`);
  }
  if (existing === undefined && stream.hasBlockIndexes)
    yield* replaceFile(disk, indexReceipt, utf8Bytes(fingerprint));
  yield* replaceFile(disk, path, utf8Bytes(fingerprint));
}

/** Leaves a stream alone that was deleted, or created again under the same name. */
function* correctCopy(
  host: StorageHost,
  storage: StreamStorage,
  stream: ForeignStream,
  { created }: StreamMeta,
  receipt: string,
): Steps {
  const store = storage.recover(stream.account).find(({ name }) => name === stream.name)?.store;
  if (store?.meta.includes(JSON.stringify(created)) !== true) return;
  const { removed, kept } = yield* stream.applyBlockIndexes(store, receipt);
  if (removed > 0) {
    const text = `Removed ${removed} messages from stream '${stream.label}' that nats-server had removed before the import`;
    host.log("notice", `  ${text}`);
  }
  if (kept > 0) {
    const text = `Kept ${kept} messages in stream '${stream.label}' that nats-server has removed from its own files`;
    const reason = "because those files may have changed since the import";
    host.log("warn", `  ${text}, ${reason}. Delete the messages if you do not want them`);
  }
}

function* copyStream(
  host: StorageHost,
  storage: StreamStorage,
  stream: ForeignStream,
  meta: StreamMeta,
): Steps {
  const { label, bytes } = stream;
  host.log("notice", `  Importing stream '${label}' from nats-server (${friendlyBytes(bytes)})`);
  const store = storage.createDraft(stream.account, stream.name, "file", encodeStreamMeta(meta));
  store.configure({ ...settingsOf(meta.config), isAsync: false });
  let logged = 0;
  try {
    yield* stream.copyMessages(store, (done) => {
      if (done - logged < PROGRESS_BYTES) return;
      logged = done;
      host.log("notice", `  Importing stream '${label}': ${Math.floor((100 * done) / bytes)}%`);
    });
    const consumers = yield* stream.copyConsumers(store);
    yield (done) => store.finishDraft(done);
    const summary = `${store.messages} messages and ${consumers} consumers`;
    host.log("notice", `  Imported ${summary} for stream '${label}'`);
  } catch (error) {
    store.destroy();
    throw error;
  }
}
