/** A signed change of a device's configuration, and the serial in its file. `docs/internals/formats.md` describes both. */
import { json, utf8Text } from "../../core/index.ts";

export { CONFIG_SUBJECT } from "./names.ts";

export const CHANGE_VERSION = 1;
const MAX_CHANGE_BYTES = 512 * 1024;
const MAX_FILES = 32;
const HASH_LENGTH = 10;
const [MAX_NAMED_SUBJECTS, MAX_NAMED_LENGTH] = [10, 80];

const SEEDS = /(?<![A-Z2-7])S[OAUNCX](?:PQ[235])?[A-Z2-7]{56}(?![A-Z2-7])/g;
const PRIVATE_KEY = /-BEGIN [A-Z\d ]{0,20}PRIVATE KEY/;
const SERIAL_LINES = /^# serial: (\d{1,16})$\r?\n?/gm;

const VERSION = json.record("change", { version: json.int });
const CHANGE = json.record("change", {
  serial: json.int,
  key: json.string,
  config: json.string,
  files: json.mapOf(json.string),
  guard: json.bool,
});

export interface Change {
  readonly serial: number;
  /** The public key that has signed it. */
  readonly key: string;
  readonly config: string;
  /** The text of each file, by its name. */
  readonly files: Readonly<Record<string, string>>;
  /** The device refuses it if it would stop all readings, or lock a program out. */
  readonly guard?: boolean;
}

export const isPlainFileName = (name: string): boolean => /^[a-z\d][\w.-]{0,99}$/i.test(name);

export const withoutSeeds = (text: string): string => text.replaceAll(SEEDS, "[REDACTED]");

/** Such a file travels without its seed. */
export const isCredentialsName = (name: string): boolean => /\.creds$/i.test(name);

/** Throws for a change that neither the office may sign nor a device may take. */
export function checkChange({ serial, config, files }: Change): void {
  if (!Number.isSafeInteger(serial) || serial < 1)
    throw new Error("the serial must be a whole number above 0");
  const entries = Object.entries(files);
  if (entries.length > MAX_FILES) throw new Error(`a change may have at most ${MAX_FILES} files`);
  for (const [name] of entries) {
    if (isPlainFileName(name)) continue;
    const rule = "use up to 100 letters, digits and _ . -, and begin with a letter or digit";
    throw new Error(`${JSON.stringify(name.slice(0, 120))} is not a plain file name: ${rule}`);
  }
  for (const [name, text] of [["the configuration", config] as const, ...entries]) {
    if (PRIVATE_KEY.test(text) || withoutSeeds(text) !== text)
      throw new Error(`${name} contains a secret key, which must not be sent`);
    if (text.includes("\0") || /\p{Surrogate}/u.test(text))
      throw new Error(`${name} is not a text file`);
  }
}

export function checkChangeSize(bytes: number): void {
  if (bytes > MAX_CHANGE_BYTES)
    throw new Error(`the change has ${bytes} bytes, and the limit is ${MAX_CHANGE_BYTES}`);
}

/** Throws unless the payload is a valid change that one of `keys` has signed. */
export function readChange(
  payload: Uint8Array,
  keys: readonly string[],
  isSigned: (key: string, line: string, signature: string) => boolean,
): Change {
  checkChangeSize(payload.length);
  const text = utf8Text(payload);
  const [line = "", signature = "", more] = text.trim().split(/\r?\n/, 3);
  if (!line.startsWith("{") || signature === "" || more !== undefined)
    throw new Error('this is not a signed change: make one with "frond fleet sign"');
  // The signature comes first, so that only the office's input is parsed.
  const signer = keys.find((key) => isSigned(key, line, signature));
  if (signer === undefined) throw new Error("the signature matches no key in config_keys");
  const [header, read] = [json.readStruct(line, VERSION), json.readStruct(line, CHANGE)];
  if (header.ok && header.value.version !== CHANGE_VERSION)
    throw new Error(`this release cannot read a change of version ${header.value.version}`);
  if (!header.ok || !read.ok || read.value.key !== signer)
    throw new Error("the change is malformed");
  const { guard, ...change } = read.value;
  checkChange(change);
  return guard ? { ...change, guard } : change;
}

/** 0 without a serial. Lines that somebody has appended on the device do not hide it. */
export const serialOf = (text: string): number =>
  Number([...text.matchAll(SERIAL_LINES)].at(-1)?.[1] ?? 0);

/** The text as a device stores it, with the serial as its last line. */
export function withSerial(text: string, serial: number): string {
  const body = text.replaceAll(SERIAL_LINES, "");
  return `${body}${body.endsWith("\n") ? "" : "\n"}# serial: ${serial}\n`;
}

/** For the office, which does not know each device's keys. Null if the payload is no change. */
export function unverifiedChange(payload: string): Change | null {
  const read = json.readStruct(payload.trim().split("\n", 1)[0] ?? "", CHANGE);
  return read.ok && read.value.serial > 0 ? read.value : null;
}

/** The `config_hash` of a status. The serial, line endings and a byte order mark do not count. */
export const configHash = (text: string, sha256: (text: string) => string): string =>
  sha256(text.replaceAll("\r\n", "\n").replaceAll(SERIAL_LINES, "").trim()).slice(0, HASH_LENGTH);

/** Names the subjects that a change affects, within the size of an answer. */
export function someSubjects(subjects: readonly string[]): string {
  const named = [...new Set(subjects)].sort();
  const more = named.splice(MAX_NAMED_SUBJECTS).length;
  return (
    named.map((one) => one.slice(0, MAX_NAMED_LENGTH)).join(", ") +
    (more > 0 ? ` and ${more} more` : "")
  );
}

/** Whether a change may need a key or a file that an earlier one brings. */
export const dependsOn = (later: Change, earlier: Change): boolean =>
  (earlier.key !== later.key && earlier.config.includes(later.key)) ||
  Object.keys(earlier.files).some(
    (name) => !Object.hasOwn(later.files, name) && later.config.includes(name),
  );
