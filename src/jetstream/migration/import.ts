/** Imports, once, the streams that a nats-server left in the store directory. It only reads them. */
import { friendlyBytes, utf8Bytes } from "../../core/index.ts";
import { folderName, MalformedError, readHint, replaceFile } from "../../storage/index.ts";
import {
  onDiskFailure,
  StorageError,
  textOf,
  type Disk,
  type Steps,
  type StorageHost,
} from "../../storage/index.ts";
import { ROOT, type StreamStorage } from "../store/index.ts";
import { settingsOf } from "../stream/config.ts";
import { encodeStreamMeta, type StreamMeta } from "../stream/meta.ts";
import { foreignAccounts, foreignNames } from "./foreign-folders.ts";
import { ForeignStream } from "./foreign-stream.ts";

/** Progress is logged after this many bytes. */
const PROGRESS_BYTES = 64 * 1024 * 1024;
const RECEIPTS = `${ROOT}/imported`;

interface StreamName {
  readonly account: string;
  readonly name: string;
}

/** A stream of nats-server whose configuration or file list cannot be read. */
interface Unreadable extends StreamName {
  readonly stream: ForeignStream | null;
  readonly error: Error;
}

/** A stream of nats-server, and its receipt at `path`. */
interface Original {
  readonly stream: ForeignStream;
  readonly meta: StreamMeta;
  readonly path: string;
  readonly hasReceipt: boolean;
  readonly receipt: Uint8Array | null;
}

/** Throws a `StorageError` if a stream cannot be imported. The server must then not start. */
export function* importForeignStreams(
  disk: Disk,
  host: StorageHost,
  storage: StreamStorage,
): Steps {
  const unreadable: Unreadable[] = [];
  const claimed = new Set<string>();
  for (const account of foreignAccounts(disk)) {
    for (const name of streamNamesOf(disk, host, storage, account)) {
      // nats-server marks a stream as deleted by a dot before its name.
      if (name.startsWith(".")) continue;
      let stream: ForeignStream | null = null;
      let original: Original | null = null;
      try {
        stream = new ForeignStream(disk, host, account, name);
        if (!stream.exists) continue;
        original = readOriginal(disk, stream);
        claimed.add(original.path);
        yield* importOnce(disk, host, storage, original);
      } catch (error) {
        if (!(error instanceof MalformedError || error instanceof StorageError)) throw error;
        if (original !== null) throw refusal(disk, { account, name }, error);
        unreadable.push({ account, name, stream, error });
      }
    }
  }
  for (const found of unreadable) {
    if (!wasImported(disk, storage, found, claimed)) throw refusal(disk, found, found.error);
    const place = disk.describe(`${found.account}/streams/${found.name}`);
    const text = `${place} is ignored, because Frond has taken over stream '${found.account} > ${found.name}'`;
    host.log("warn", `  ${text}. Its import cannot be checked: ${found.error.message}`);
  }
}

/** An unreadable folder hides which streams it has. It counts as a leftover if the account was imported. */
function streamNamesOf(
  disk: Disk,
  host: StorageHost,
  storage: StreamStorage,
  account: string,
): string[] {
  try {
    return foreignNames(disk, `${account}/streams`);
  } catch (error) {
    if (!(error instanceof StorageError)) throw error;
    const { receipts, isWhole } = receiptsOf(disk, `${account} > `);
    const isKnown = (name: string): boolean => name === account || name === folderName(account);
    if (receipts.length === 0 || !(isWhole || storage.accounts().some(isKnown))) throw error;
    const text = `${disk.describe(account)} is ignored, because Frond has taken over account '${account}'`;
    host.log("warn", `  ${text}. Its import cannot be checked: ${error.message}`);
    return [];
  }
}

function refusal(disk: Disk, { account, name }: StreamName, error: Error): StorageError {
  const folder = disk.describe(`${account}/streams/${name}`);
  return new StorageError(
    error instanceof StorageError ? error.code : "io",
    `cannot import the nats-server stream in ${folder}: ${error.message}. ` +
      "The files are unchanged. Fix the cause, or save the stream with `nats backup` on " +
      "nats-server, move the folder away, and restore the backup on Frond",
  );
}

function fingerprintOf({ blocks }: ForeignStream): string {
  const last = blocks.at(-1);
  return `${last?.number ?? 0} ${last?.size ?? 0}\n`;
}

/** Reads all that decides whether a stream needs an import. */
function readOriginal(disk: Disk, stream: ForeignStream): Original {
  const meta = stream.readMeta();
  const path = `${RECEIPTS}/${folderName(`${stream.label} ${meta.created}`)}`;
  const hasReceipt = disk.size(path) >= 0;
  return { stream, meta, path, hasReceipt, receipt: readHint(disk, path) };
}

/**
 * Whether Frond has a receipt or a stream of this name. A receipt's file name ends with a creation time
 * that is unknown here. If that file name is too short for the stream's name, the receipt counts only if
 * it has the stream's fingerprint. `claimed` has the receipts that belong to other streams.
 */
function wasImported(
  disk: Disk,
  storage: StreamStorage,
  { account, name, stream }: Unreadable,
  claimed: Set<string>,
): boolean {
  const { receipts, isWhole } = receiptsOf(disk, `${account} > ${name} `);
  const isOwn = (path: string): boolean => {
    if (claimed.has(path) || path.includes(".", RECEIPTS.length)) return false;
    const receipt = isWhole ? null : readHint(disk, path);
    return (
      isWhole || (receipt !== null && stream !== null && textOf(receipt) === fingerprintOf(stream))
    );
  };
  const receipt = receipts.find(isOwn);
  if (receipt !== undefined) claimed.add(receipt);
  return receipt !== undefined || storage.recover(account).some((one) => one.name === name);
}

/** The readable receipts whose name may begin with `start`. `isWhole`: their file names hold all of it. */
function receiptsOf(disk: Disk, start: string): { receipts: string[]; isWhole: boolean } {
  const prefix = readablePart(start);
  const isWhole = prefix !== readablePart(`${start}0`);
  try {
    const files = disk.list(RECEIPTS).filter((file) => file.startsWith(prefix));
    return { receipts: files.map((file) => `${RECEIPTS}/${file}`), isWhole };
  } catch (error) {
    return onDiskFailure(error, { receipts: [], isWhole });
  }
}

const readablePart = (name: string): string => folderName(name).replace(/-\w+$/, "");

/**
 * A receipt keeps a stream from being imported again after it was deleted in Frond. It holds the
 * state of the original's last block, so that later writes by nats-server are noticed.
 */
function* importOnce(
  disk: Disk,
  host: StorageHost,
  storage: StreamStorage,
  { stream, meta, path, hasReceipt, receipt }: Original,
): Steps {
  const fingerprint = fingerprintOf(stream);
  const place = disk.describe(stream.folder);
  if (hasReceipt) {
    if (receipt !== null && textOf(receipt) !== fingerprint)
      host.log("warn", `  ${place} has changed since its import; the changes are ignored`);
    return;
  }
  const existing = storage.recover(stream.account).find(({ name }) => name === stream.name);
  if (existing === undefined) yield* copyStream(host, storage, stream, meta);
  else if (existing.store?.meta !== encodeStreamMeta(meta)) {
    host.log("warn", `  ${place} is not imported, because stream '${stream.label}' already exists`);
  }
  try {
    yield* replaceFile(disk, path, utf8Bytes(fingerprint));
  } catch (error) {
    if (existing === undefined || !(error instanceof StorageError)) throw error;
    const what = `Cannot record the import of stream '${stream.label}'`;
    host.log("warn", `  ${what}: ${error.message}. The next start tries again`);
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
