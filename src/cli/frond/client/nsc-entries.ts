/** Reads and verifies the JWT files of nsc's store. A file that cannot be read is never skipped. */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import {
  decodeWhole,
  type KeysById,
  keysIfKnown,
  peekClaims,
  type WholeJwt,
} from "../../../auth/index.ts";
import { algorithmOfNkey } from "../../../core/bytes/ml-dsa-nkey.ts";
import { messageOf, printable } from "../../../core/index.ts";
import { NodeCrypto } from "../../../platform/crypto/crypto.ts";
import { CliError } from "../errors.ts";

export const crypto = new NodeCrypto();

/** A JWT in the store, with the name of its file. */
export interface Entry {
  readonly name: string;
  readonly jwt: string;
  readonly token: WholeJwt;
}

export class UnreadableEntry extends CliError {
  constructor(file: string, cause: string) {
    super(printable(`${file} cannot be read: ${cause}`));
  }
}

/** The entries of one kind in a folder. */
export interface Shelf {
  readonly kind: "operator" | "account" | "user";
  readonly names: readonly string[];
  fileOf(name: string): string;
  /** The keys of the operator or account above. Only an ML-DSA signature needs them. */
  issuerKeys(): KeysById | undefined;
}

export interface Listing {
  readonly entries: readonly Entry[];
  readonly faults: readonly UnreadableEntry[];
}

/** Null if the shelf has no such entry. Throws an `UnreadableEntry`. */
export const findEntry = (shelf: Shelf, name: string): Entry | null =>
  shelf.names.includes(name) ? readEntry(shelf, name) : null;

export function listEntries(shelf: Shelf): Listing {
  const entries: Entry[] = [];
  const faults: UnreadableEntry[] = [];
  let keys: KeysById | undefined;
  const cached = { ...shelf, issuerKeys: () => (keys ??= shelf.issuerKeys()) };
  for (const name of shelf.names) {
    try {
      entries.push(readEntry(cached, name));
    } catch (error) {
      if (!(error instanceof UnreadableEntry)) throw error;
      faults.push(error);
    }
  }
  return { entries, faults };
}

/** Throws unless the listing is complete. */
export function allOf({ entries, faults }: Listing): readonly Entry[] {
  if (faults.length > 0) throw new CliError(faults.map(({ message }) => message).join("\n"));
  return entries;
}

/** The entry about a key. An unreadable entry matters only if no other one matches. */
export function entryOfKey(listing: Listing, key: string): Entry | undefined {
  const found = listing.entries.find(({ token }) => token.subject === key);
  if (found === undefined) allOf(listing);
  return found;
}

function readEntry(shelf: Shelf, name: string): Entry {
  const file = shelf.fileOf(name);
  const jwt = unlessMissing(file, () => readFileSync(file, "utf8").trim());
  if (jwt === null) throw new UnreadableEntry(file, "it is missing");
  const needsKeys = algorithmOfNkey(peekClaims(jwt).issuer) !== "ed25519";
  const decoded = decodeWhole(
    crypto,
    jwt,
    keysIfKnown(needsKeys ? shelf.issuerKeys() : undefined, jwt),
  );
  if (!decoded.ok) throw new UnreadableEntry(file, decoded.error);
  const { kind } = decoded.claims;
  if (kind !== shelf.kind)
    throw new UnreadableEntry(file, `its type is ${kind}, not ${shelf.kind}`);
  return { name, jwt, token: decoded.claims };
}

/** Null only if the path does not exist. Any other failure throws an `UnreadableEntry`. */
export function unlessMissing<T>(path: string, read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw new UnreadableEntry(path, messageOf(error));
  }
}

export const namesIn = (dir: string): readonly string[] =>
  unlessMissing(dir, () => readdirSync(dir).sort()) ?? [];

/** Follows symbolic links. */
export const foldersIn = (dir: string): readonly string[] =>
  namesIn(dir).filter((name) => {
    const path = join(dir, name);
    return unlessMissing(path, () => statSync(path).isDirectory());
  });
