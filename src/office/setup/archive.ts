/** Writes and checks the archive of a hub, a device or a reader. `docs/internals/formats.md` describes it. */
import { createReadStream } from "node:fs";
import { buffer } from "node:stream/consumers";
import { isDeepStrictEqual } from "node:util";
import { packTar, unpackTar } from "modern-tar";
import { membersOf } from "../../auth/claims/members.ts";
import { messageOf, parseJson, printable } from "../../core/index.ts";
import { writeAtomically } from "../../platform/files/atomic-write.ts";
import { nodeHost } from "../../platform/host.ts";
import { SetupError } from "./errors.ts";

export const MANIFEST = "archive.json";
export const SERVER_CONF = "server.conf";
/** The folder of the files that a push can change. */
export const MANAGED = "config";
export const DEVICE_CONF = `${MANAGED}/device.conf`;
export const DEVICE_CREDS = `${MANAGED}/device.creds`;
export const UNIT = "nats-server.service";
export const READER_CREDS = "reader.creds";
export const READER_URLS = "urls.txt";

const versionOf = (kind: unknown): number => (kind === "reader" ? 2 : 1);
const MAX_BYTES = 8 * 2 ** 20;
const MANAGED_FILE = /^config\/\w[\w.-]{0,99}$/;
const HUB_FILES = [SERVER_CONF, "accounts.conf", "ca.pem", "hub.pem", "hub-key.pem", UNIT];
const REQUIRED = {
  device: [SERVER_CONF, DEVICE_CONF, DEVICE_CREDS],
  hub: HUB_FILES,
  member: HUB_FILES,
  reader: [READER_CREDS, READER_URLS, "ca.pem"],
};

export type Files = Readonly<Record<string, string>>;

export interface Manifest {
  /** A `member` belongs to a cluster, and only nats-server can run it. */
  readonly kind: keyof typeof REQUIRED;
  readonly name: string;
  readonly fleet: string;
  /** The account's public key, which tells two fleets of the same name apart. */
  readonly account: string;
  /** Orders the archives of one machine. */
  readonly packed: number;
}

export interface Archive {
  readonly manifest: Manifest;
  readonly files: Files;
}

/** A front's archive has the kind `hub`, so its server's name tells it from a single hub's. */
export const isFront = ({ kind, name, fleet }: Manifest): boolean =>
  kind === "hub" && name.startsWith(`${fleet}-front-`);

export const isManaged = (name: string): boolean => name.startsWith(`${MANAGED}/`);

export function manifestText({ manifest, files }: Archive): string {
  const hashes = Object.entries(files).map(([name, text]) => [name, nodeHost().sha256(text)]);
  return `${JSON.stringify({ version: versionOf(manifest.kind), ...manifest, files: Object.fromEntries(hashes) }, null, 2)}\n`;
}

/** Throws the reason why the text is no manifest. */
export function readManifest(text: string): {
  manifest: Manifest;
  hashes: Readonly<Record<string, unknown>>;
} {
  const parsed = parseJson(text);
  const { version, kind, name, fleet, account, packed, files } = membersOf(
    parsed.ok && parsed.value,
  );
  if (Number(version) > versionOf(kind)) throw new Error("it needs a newer release of Frond");
  const isWhole =
    version === versionOf(kind) &&
    [kind, name, fleet, account].every((value) => typeof value === "string") &&
    Object.hasOwn(REQUIRED, kind as string) &&
    Number.isSafeInteger(packed);
  if (!isWhole) throw new Error(`its ${MANIFEST} is damaged`);
  return { manifest: { kind, name, fleet, account, packed } as Manifest, hashes: membersOf(files) };
}

/** Keeps an existing archive that has the same files. The caller syncs the folder. */
export async function writeArchive(path: string, archive: Archive): Promise<void> {
  const { manifest, files } = archive;
  const before = await readArchive(path).catch(() => null);
  if (isDeepStrictEqual(before?.files, files)) return;
  // `tar` gives a hub's files to this group, if root runs it.
  const access = UNIT in files ? { mode: 0o640, gname: "nats" } : { mode: 0o600 };
  const mtime = new Date(manifest.packed);
  const entries = Object.entries({ ...files, [MANIFEST]: manifestText(archive) }).map(
    ([name, body]) => ({
      header: {
        name,
        size: Buffer.byteLength(body),
        mtime,
        ...(name === UNIT ? { mode: 0o644 } : access),
      },
      body,
    }),
  );
  await writeAtomically(path, await packTar(entries), { syncs: "content" });
}

export async function readArchive(path: string): Promise<Archive> {
  try {
    const data = await buffer(createReadStream(path, { end: MAX_BYTES }));
    if (data.length > MAX_BYTES)
      throw new Error(`it is larger than ${(MAX_BYTES / 2 ** 20).toFixed(1)} MiB`);
    return checked(await textsOf(data));
  } catch (error) {
    throw new SetupError(printable(`cannot use the archive ${path}: ${messageOf(error)}`));
  }
}

async function textsOf(data: Uint8Array): Promise<Map<string, string>> {
  const entries = await unpackTar(data, { strict: true }).catch((error: unknown) => {
    throw new Error(`it is not a complete tar file (${messageOf(error)})`);
  });
  const texts = new Map<string, string>();
  for (const { header, data: content = [] } of entries) {
    // An archive that was unpacked and packed again has these.
    const name = header.name.replace(/^\.\//, "");
    if (header.type === "directory" && ["", ".", MANAGED, `${MANAGED}/`].includes(name)) continue;
    if (header.type !== "file") throw new Error(`${name} is not a regular file`);
    if (texts.has(name)) throw new Error(`it has ${name} twice`);
    texts.set(name, Buffer.from(content).toString());
  }
  return texts;
}

function checked(texts: Map<string, string>): Archive {
  const text = texts.get(MANIFEST);
  if (text === undefined)
    throw new Error(
      `it lacks ${MANIFEST}, so it is incomplete or not from "frond fleet create" or "issue"`,
    );
  texts.delete(MANIFEST);
  const { manifest, hashes } = readManifest(text);
  const required = REQUIRED[manifest.kind];
  for (const [name, content] of texts) {
    const isAllowed =
      required.includes(name) || (manifest.kind === "device" && MANAGED_FILE.test(name));
    if (!isAllowed || !Object.hasOwn(hashes, name))
      throw new Error(`it has the unexpected file ${name}`);
    if (hashes[name] !== nodeHost().sha256(content))
      throw new Error(`${name} is damaged or was edited: copy the archive again`);
  }
  const missing = [...required, ...Object.keys(hashes)].find((name) => !texts.has(name));
  if (missing !== undefined) throw new Error(`it lacks ${missing}`);
  return { manifest, files: Object.fromEntries(texts) };
}
