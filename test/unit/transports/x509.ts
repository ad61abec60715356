/**
 * Issues X.509 certificates for tests with Node's own cryptography, so that the tests need no
 * `openssl` program. The structures are those of RFC 5280.
 */
import { generateKeyPairSync, type KeyObject, randomBytes, sign } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { directory } from "../../../src/testing/servers/directory.ts";

const ATTRIBUTES: Record<string, number> = { CN: 3, C: 6, L: 7, ST: 8, O: 10, OU: 11 };
const KEY_USAGES = { digitalSignature: 0, keyEncipherment: 2, keyAgreement: 4, keyCertSign: 5 };
const PURPOSES = {
  serverAuth: "1.3.6.1.5.5.7.3.1",
  clientAuth: "1.3.6.1.5.5.7.3.2",
  any: "2.5.29.37.0",
};
const NAME_TAGS: Record<string, number> = { email: 0x81, DNS: 0x82, URI: 0x86, IP: 0x87 };
const DAY = 86_400_000;

export interface CertificateRequest {
  /** As `/O=Acme/CN=localhost`. */
  readonly subject: string;
  /** As `DNS:localhost`, `IP:127.0.0.1`, `email:…` or `URI:…`. */
  readonly altNames?: readonly string[];
  /** Self-signed without one. */
  readonly issuer?: Certificate;
  /** By default, a self-signed certificate is an authority. */
  readonly ca?: boolean;
  readonly keyUsage?: readonly (keyof typeof KEY_USAGES)[];
  readonly extKeyUsage?: readonly (keyof typeof PURPOSES)[];
  /** An RSA key in place of one on P-256. */
  readonly rsa?: boolean;
  /** Certifies the key of this certificate again. */
  readonly keyOf?: Certificate;
  /** Days until it expires; 2 by default. */
  readonly days?: number;
  /** Changes the bytes before they are signed. */
  readonly alter?: (signed: Buffer) => void;
}

export interface Certificate {
  readonly subject: string;
  readonly keys: { readonly publicKey: KeyObject; readonly privateKey: KeyObject };
  /** PEM. */
  readonly cert: string;
  readonly key: string;
}

export function issue(request: CertificateRequest): Certificate {
  const { subject, issuer, days = 2 } = request;
  const keys =
    request.keyOf?.keys ??
    (request.rsa
      ? generateKeyPairSync("rsa", { modulusLength: 2048 })
      : generateKeyPairSync("ec", { namedCurve: "prime256v1" }));
  const signingKey = (issuer?.keys ?? keys).privateKey;
  const algorithm =
    signingKey.asymmetricKeyType === "rsa"
      ? sequence(oid("1.2.840.113549.1.1.11"), der(0x05))
      : sequence(oid("1.2.840.10045.4.3.2"));
  const extensions = extensionsOf(request);
  const signed = sequence(
    der(0xa0, der(0x02, [2])),
    der(0x02, [1], randomBytes(8)),
    algorithm,
    distinguishedName(issuer?.subject ?? subject),
    sequence(time(Math.min(days, 0) - 1), time(days)),
    distinguishedName(subject),
    keys.publicKey.export({ type: "spki", format: "der" }),
    extensions.length === 0 ? [] : der(0xa3, sequence(...extensions)),
  );
  request.alter?.(signed);
  const whole = sequence(signed, algorithm, der(0x03, [0], sign("sha256", signed, signingKey)));
  const lines = whole.toString("base64").replaceAll(/.{1,64}/g, "$&\n");
  return {
    subject,
    keys,
    cert: `-----BEGIN CERTIFICATE-----\n${lines}-----END CERTIFICATE-----\n`,
    key: keys.privateKey.export({ type: "pkcs8", format: "pem" }),
  };
}

/** Writes `NAME.pem` and `NAME.key`. */
export function saved(
  { cert, key }: Certificate,
  folder = directory(),
  name = "cert",
): { certFile: string; keyFile: string } {
  const files = { certFile: join(folder, `${name}.pem`), keyFile: join(folder, `${name}.key`) };
  writeFileSync(files.certFile, cert);
  writeFileSync(files.keyFile, key, { mode: 0o600 });
  return files;
}

function extensionsOf(request: CertificateRequest): Buffer[] {
  const { altNames, keyUsage, extKeyUsage, ca = request.issuer === undefined } = request;
  const extension = (id: number, value: Buffer) => sequence(oid(`2.5.29.${id}`), der(0x04, value));
  const found: Buffer[] = [];
  if (ca) found.push(extension(19, sequence(der(0x01, [0xff]))));
  if (altNames) found.push(extension(17, sequence(...altNames.map(generalName))));
  if (keyUsage) {
    const bits = keyUsage.map((usage) => KEY_USAGES[usage]);
    const byte = bits.reduce((all, bit) => all | (0x80 >> bit), 0);
    found.push(extension(15, der(0x03, [7 - Math.max(...bits), byte])));
  }
  if (extKeyUsage) {
    found.push(extension(37, sequence(...extKeyUsage.map((purpose) => oid(PURPOSES[purpose])))));
  }
  return found;
}

function generalName(text: string): Buffer {
  const [, kind = "", value = ""] = /^(\w+):(.*)$/s.exec(text) ?? [];
  return der(NAME_TAGS[kind] ?? 0, kind === "IP" ? value.split(".").map(Number) : value);
}

function distinguishedName(subject: string): Buffer {
  const parts = [...subject.matchAll(/\/(\w+)=([^/]*)/g)].map(([, kind = "", value = ""]) => {
    const text = der(kind === "C" ? 0x13 : 0x0c, value);
    return der(0x31, sequence(oid(`2.5.4.${ATTRIBUTES[kind]}`), text));
  });
  return sequence(...parts);
}

/** A UTCTime so many days from now. */
function time(days: number): Buffer {
  const digits = new Date(Date.now() + days * DAY).toISOString().replaceAll(/\D/g, "");
  return der(0x17, `${digits.slice(2, 14)}Z`);
}

function oid(text: string): Buffer {
  const [first = 0, second = 0, ...rest] = text.split(".").map(Number);
  const base128 = (n: number, more = 0): number[] =>
    n < 128 ? [n | more] : [...base128(n >> 7, 0x80), (n & 0x7f) | more];
  return der(0x06, [first * 40 + second, ...rest.flatMap((n) => base128(n))]);
}

const sequence = (...parts: (Buffer | number[])[]): Buffer => der(0x30, ...parts);

function der(tag: number, ...parts: (Buffer | number[] | string)[]): Buffer {
  const body = Buffer.concat(parts.map((part) => Buffer.from(part)));
  const { length } = body;
  const size =
    length < 128 ? [length] : length < 256 ? [0x81, length] : [0x82, length >> 8, length];
  return Buffer.concat([Buffer.from([tag, ...size]), body]);
}
