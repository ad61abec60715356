/** Rules for names, descriptions and metadata that streams and consumers share. */
import { effort, isJetStreamAction, utf8ToLatin1 } from "../../core/index.ts";
import { API_LEVEL, SERVER_VERSION } from "./constants.ts";

export type Metadata = ReadonlyMap<string, string>;

const REQUIRED_LEVEL = "_nats.req.level";
const VERSION = "_nats.ver";
const LEVEL = "_nats.level";

/** Not empty, and without wildcards, dots, path separators and white space. */
export function isValidName(name: string): boolean {
  return name !== "" && !/[.*>\\/ \t\r\n\f]/.test(name);
}

export function hasPathSeparator(name: string): boolean {
  return name.includes("/") || name.includes("\\");
}

/** The length of a text in UTF-8. */
export function byteLength(text: string): number {
  return utf8ToLatin1(text).length;
}

export function metadataSize(metadata: Metadata): number {
  let size = 0;
  for (const [key, value] of metadata) size += byteLength(key) + byteLength(value);
  return size;
}

/** The memory of the metadata, as a map and as stored text. */
export function metadataMemory(metadata: Metadata): number {
  return 96 * metadata.size + 4 * metadataSize(metadata);
}

/** Most assets have only this metadata, so they share one map. */
const DEFAULT_METADATA: Metadata = new Map([[REQUIRED_LEVEL, "0"]]);

/** Metadata as it is stored: the API level that the asset needs replaces the server's keys. */
export function storedMetadata(metadata: Metadata, requiredLevel: number): Metadata {
  const stored = new Map(metadata).set(REQUIRED_LEVEL, String(requiredLevel));
  stored.delete(VERSION);
  stored.delete(LEVEL);
  return stored.size === 1 && requiredLevel === 0 ? DEFAULT_METADATA : stored;
}

/** Metadata as create, update and info responses show it. */
export function shownMetadata(metadata: Metadata): Metadata {
  return new Map(metadata).set(VERSION, SERVER_VERSION).set(LEVEL, String(API_LEVEL));
}

/** The API level that stored metadata asks for, or 0. */
export function requiredLevelOf(metadata: Metadata): number {
  return Number(metadata.get(REQUIRED_LEVEL) ?? 0);
}

/** Orders names as Go does, by their UTF-8 bytes. */
export function compareNames(a: string, b: string): number {
  effort.steps += 2 + (a.length >> 3);
  if (a === b) return 0;
  return utf8ToLatin1(a) < utf8ToLatin1(b) ? -1 : 1;
}

/** Subjects that act on the server: JetStream never publishes a user's message to them. */
export function isReservedDestination(subject: string): boolean {
  return /^(?:_R_|_GR_|\$GR)\./.test(subject) || isJetStreamAction(subject);
}
