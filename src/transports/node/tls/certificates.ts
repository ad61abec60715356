/**
 * Describes a peer's TLS session: the names and fingerprints of its certificates, and the protocol
 * version and cipher as nats-server prints them.
 */
import { createHash, X509Certificate } from "node:crypto";
import type {
  DetailedPeerCertificate,
  PeerCertificate as LegacyCertificate,
  TLSSocket,
} from "node:tls";
import { readStruct, string } from "../../../core/bytes/json-struct.ts";
import type { PeerCertificate, TlsState } from "../../../core/index.ts";

/** Longer than any real chain. It stops the walk over a malformed one. */
const MAX_CHAIN = 16;

/** Describes an established TLS connection. */
export function tlsStateOf(socket: TLSSocket): TlsState {
  return {
    version: (socket.getProtocol() ?? "").replace("TLSv", ""),
    cipher: socket.getCipher()?.standardName ?? "",
    peerCertificates: peerChain(socket).map((one, at) => describeCertificate(one, at === 0)),
  };
}

/**
 * The peer's own certificate, if it sent one. Do not use `getPeerX509Certificate`: in some versions of
 * Node, it removes the rest of the chain from the connection and leaks it, up to 100 KB chosen by the peer.
 */
export function peerCertificate(socket: TLSSocket): X509Certificate | null {
  const { raw }: Partial<LegacyCertificate> = socket.getPeerCertificate() ?? {};
  return raw === undefined ? null : new X509Certificate(raw);
}

function peerChain(socket: TLSSocket): X509Certificate[] {
  const chain: X509Certificate[] = [];
  const seen = new Set<string | undefined>();
  let next: Partial<DetailedPeerCertificate> | undefined = socket.getPeerCertificate(true);
  while (next?.raw !== undefined && chain.length < MAX_CHAIN && !seen.has(next.fingerprint256)) {
    seen.add(next.fingerprint256);
    chain.push(new X509Certificate(next.raw));
    next = next.issuerCertificate;
  }
  return chain;
}

/**
 * The certificates that the peer sent, as far as each is signed by the next, followed by the root.
 * Empty if they reach no root: an accepted peer may have sent certificates that OpenSSL did not
 * verify.
 */
export function chainToRoot(
  sent: readonly PeerCertificate[],
  roots: readonly X509Certificate[],
): string[] {
  const chain: X509Certificate[] = [];
  const isSigned = (one: X509Certificate, by: X509Certificate): boolean =>
    one.checkIssued(by) && one.verify(by.publicKey);
  for (const { pem = "" } of sent) {
    const [last, next] = [chain.at(-1), new X509Certificate(pem)];
    if (last !== undefined && !isSigned(last, next)) break;
    chain.push(next);
    if (roots.some(({ raw }) => raw.equals(next.raw))) return chain.map(String);
    const root = roots.find((one) => isSigned(next, one));
    if (root !== undefined) return [...chain, root].map(String);
  }
  return [];
}

/**
 * Reads the names and fingerprints of a certificate. Alternative names are read only from the
 * peer's own certificate, because the others are not trustworthy.
 */
export function describeCertificate(certificate: X509Certificate, isOwn = true): PeerCertificate {
  const names = isOwn ? parseAltNames(altNamesText(certificate)) : [];
  return {
    subject: subjectText(certificate.subject),
    emails: names.filter((name) => name.kind === "email").map((name) => name.value),
    dnsNames: names.filter((name) => name.kind === "DNS").map((name) => name.value),
    uris: names.filter((name) => name.kind === "URI").map((name) => name.value),
    spkiSha256: sha256(certificate.publicKey.export({ type: "spki", format: "der" })),
    certSha256: sha256(certificate.raw),
    notAfter: Date.parse(certificate.validTo),
    pem: certificate.toString(),
  };
}

/** Empty if the extension is malformed. Some versions of Node then return null, and others throw. */
function altNamesText(certificate: X509Certificate): string {
  try {
    return certificate.subjectAltName ?? "";
  } catch {
    return "";
  }
}

function sha256(bytes: Uint8Array): string {
  return createHash("sha256").update(bytes).digest("hex");
}

/** Attribute names where OpenSSL's short name differs from the one Go prints. */
const ATTRIBUTE_NAMES: Readonly<Record<string, string>> = {
  serialNumber: "SERIALNUMBER",
  street: "STREET",
  postalCode: "POSTALCODE",
};

/**
 * Node prints one RDN per line in the certificate's order, values escaped as RFC 2253 asks, several
 * attributes of one RDN joined with " + ". RFC 2253 text has them reversed, joined with ",".
 */
function subjectText(lines: string | undefined): string {
  if (lines === undefined) return "";
  return lines
    .split("\n")
    .filter((line) => line !== "")
    .toReversed()
    .map((line) => splitUnescaped(line, " + ").map(renameAttribute).join("+"))
    .join(",");
}

function splitUnescaped(text: string, separator: string): string[] {
  const parts: string[] = [];
  let from = 0;
  for (let i = 0; i < text.length; i++) {
    if (text[i] === "\\") i++;
    else if (text.startsWith(separator, i)) {
      parts.push(text.slice(from, i));
      from = i + separator.length;
      i = from - 1;
    }
  }
  parts.push(text.slice(from));
  return parts;
}

function renameAttribute(attribute: string): string {
  const equals = attribute.indexOf("=");
  const name = attribute.slice(0, equals);
  return (ATTRIBUTE_NAMES[name] ?? name) + attribute.slice(equals);
}

interface AltName {
  readonly kind: string;
  readonly value: string;
}

/** Parses `DNS:a, email:b, URI:"c, d"`. Ambiguous values are quoted as JSON strings. */
function parseAltNames(text: string): AltName[] {
  const names: AltName[] = [];
  let at = 0;
  while (at < text.length) {
    const colon = text.indexOf(":", at);
    if (colon < 0) break;
    const kind = text.slice(at, colon);
    const quoted = text[colon + 1] === '"';
    const end = quoted ? closingQuote(text, colon + 1) + 1 : nextSeparator(text, colon + 1);
    const raw = text.slice(colon + 1, end);
    names.push({ kind, value: quoted ? unquoted(raw) : raw });
    at = end + 2;
  }
  return names;
}

function unquoted(text: string): string {
  const read = readStruct(text, string);
  return read.ok ? read.value : text;
}

function nextSeparator(text: string, from: number): number {
  const found = text.indexOf(", ", from);
  return found < 0 ? text.length : found;
}

function closingQuote(text: string, open: number): number {
  for (let i = open + 1; i < text.length; i++) {
    if (text[i] === "\\") i++;
    else if (text[i] === '"') return i;
  }
  return text.length - 1;
}
