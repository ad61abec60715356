/**
 * Maps a client certificate to a user (`verify_and_map`). It tries e-mail addresses, DNS names and
 * URIs, then the subject: as a distinguished name, and as Go prints it with and without `DC`s.
 */
import type { LinkId, TlsState } from "../../core/index.ts";
import { quoteText } from "../../core/bytes/ascii.ts";
import type { AuthLog } from "../crypto.ts";
import {
  decodeUtf8Escapes,
  parseDistinguishedName,
  printSubject,
  sameName,
  sameNameReordered,
  subjectNames,
  type DistinguishedName,
} from "./distinguished-name.ts";

/** Gives access to the configured users. */
export interface CertificateLookup<User> {
  byName(name: string): User | null;
  /** The users to match by distinguished name. Empty if only exact names may match. */
  candidates(): Iterable<readonly [name: string, user: User]>;
}

/** The user of the first peer certificate, or null (with the reason in the debug log). */
export function certificateUser<User>(
  tls: TlsState | null,
  lookup: CertificateLookup<User>,
  log: AuthLog,
  link: LinkId,
): User | null {
  const debug = (text: string): void => log("debug", link, text);
  if (tls === null) {
    debug("User required in cert, no TLS connection state");
    return null;
  }
  const [certificate] = tls.peerCertificates;
  if (certificate === undefined) {
    debug("User required in cert, no peer certificates found");
    return null;
  }
  if (tls.peerCertificates.length > 1) {
    debug("Multiple peer certificates found, selecting first");
  }
  const { emails, dnsNames, uris, subject } = certificate;
  if (emails.length + dnsNames.length + uris.length === 0 && subject === "") {
    debug("User required in cert, none found");
    return null;
  }
  const names = [
    ...emails.map((name) => ["email found in cert", name] as const),
    ...dnsNames.map((name) => ["SAN found in cert", name] as const),
    ...uris.map((name) => ["URI found in cert", name] as const),
  ];
  for (const [what, name] of names) {
    const user = lookup.byName(name);
    if (user === null) continue;
    debug(`Using ${what} for auth [${quoteText(name)}]`);
    return user;
  }
  return subjectUser(subject, lookup, debug);
}

function subjectUser<User>(
  subject: string,
  lookup: CertificateLookup<User>,
  debug: (text: string) => void,
): User | null {
  const parsed = parseDistinguishedName(subject);
  const goText = parsed === null ? subject : printSubject(parsed);
  const byParts = (read: (name: string) => string): User | null => {
    const match = parsed === null ? null : distinguishedUser(parsed, lookup, read);
    if (match === null) return null;
    debug(`Using DistinguishedNameMatch for auth [${quoteText(match[0])}]`);
    return match[1];
  };
  const distinguished = byParts((name) => name);
  if (distinguished !== null) return distinguished;
  if (parsed !== null)
    debug(`DistinguishedNameMatch could not be used for auth [${quoteText(goText)}]`);
  for (const { text, hasDomain } of subjectNames(subject)) {
    const what = hasDomain ? "RDNSequence" : "certificate subject";
    const user = lookup.byName(text);
    if (user === null) continue;
    debug(`Using ${what} for auth [${quoteText(text)}]`);
    return user;
  }
  // This comes last in the documented order, which decides who logs in.
  const escaped = /\P{ASCII}/u.test(subject) ? byParts(decodeUtf8Escapes) : null;
  if (escaped === null) debug(`User in cert [${quoteText(goText)}], not found`);
  return escaped;
}

function distinguishedUser<User>(
  certificate: DistinguishedName,
  lookup: CertificateLookup<User>,
  read: (name: string) => string,
): readonly [string, User] | null {
  let reordered: readonly [string, User] | null = null;
  for (const entry of lookup.candidates()) {
    const name = parseDistinguishedName(read(entry[0]));
    if (name === null) continue;
    if (sameName(name, certificate)) return entry;
    if (reordered === null && sameNameReordered(name, certificate)) reordered = entry;
  }
  return reordered;
}
