/** Parses `.creds`, seed and operator files, which hold a JWT or seed between dashed lines. */
import { utf8Text } from "../../core/bytes/ascii.ts";
import { decodeBase64Url } from "../../core/bytes/base64.ts";
import { any, readStruct } from "../../core/bytes/json-struct.ts";
import { decodeMlDsaNkey } from "../../core/bytes/ml-dsa-nkey.ts";
import { decodeSeed } from "./nkeys.ts";

/** The dashes that end a BEGIN line, a one-word body, and the dashes that start the END line. */
const SECTION = /(?<!-)-{3,}[ \t]*[\r\n]\s*([\w.=][\w\-.=]*)[ \t]*[\r\n]\s*-{3,}(?!-|BEGIN).*/g;
/** A byte order mark, decoded as UTF-8 or as Latin-1, and the zero bytes of UTF-16. */
// oxlint-disable-next-line no-control-regex
const ENCODING_MARKS = /^(?:\uFEFF|\u00EF\u00BB\u00BF|\u00FF\u00FE|\uFFFD\uFFFD)|\u0000/g;
const SEED = /\bS[OAU](?:PQ[235])?[A-Z2-7]{56}\b/;

/**
 * The bodies of the armoured sections of a text, in order. A byte order mark, any line ending,
 * indentation, blank lines and text around the sections are ignored.
 */
export function sections(text: string): string[] {
  const plain = text.replaceAll(ENCODING_MARKS, "");
  // Secret stores and chats may turn every line break into a space.
  const lines = /[\r\n]/.test(plain.trim()) ? plain : plain.replaceAll(/(?<=---) | (?=---)/g, "\n");
  return Array.from(lines.matchAll(SECTION), ([, body = ""]) => body);
}

/** The first seed of an operator, account or user in a text. It may still be malformed. */
export const findSeed = (text: string): string | undefined =>
  SEED.exec(text.replaceAll(ENCODING_MARKS, ""))?.[0];

/** The content of a `.creds` file. */
export interface UserCredentials {
  readonly jwt: string;
  readonly seed: string;
}

/** Parses a `.creds` file. If it is unusable, returns the reason, such as "has no seed". */
export function parseCredentials(text: string): UserCredentials | string {
  const [jwt, second] = sections(text);
  if (jwt === undefined || SEED.test(jwt)) return "has no JWT";
  // Like Go's clients, accept a seed without the lines around it.
  const seed = second ?? findSeed(text);
  if (seed === undefined) return "has no seed";
  if (decodeMlDsaNkey(seed)?.form === "seed") return { jwt, seed };
  const kind = decodeSeed(seed)?.kind ?? "curve";
  return kind === "curve" ? "has malformed seed" : { jwt, seed };
}

/** The JWT of a decorated text: the first section, or the whole text if it has none. */
export function decoratedJwt(text: string): string {
  return sections(text)[0] ?? text.replaceAll(ENCODING_MARKS, "").trim();
}

/** Checks no signature and no type, because a token need not be a NATS JWT. Null if it is no JWT. */
export function unverifiedClaims(jwt: string): Readonly<Record<string, unknown>> | null {
  const bytes = decodeBase64Url(jwt.split(".")[1] ?? "") ?? new Uint8Array();
  const read = readStruct(utf8Text(bytes), any);
  return read.ok && typeof read.value === "object" ? (read.value as Record<string, unknown>) : null;
}
