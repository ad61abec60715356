/** A fleet's certificate authorities, and the hub's certificate. Only `create` loads this file and its library. */
// oxlint-disable-next-line import/no-unassigned-import -- the library needs this polyfill
import "reflect-metadata";
import {
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  webcrypto,
  X509Certificate,
} from "node:crypto";
import { isIP } from "node:net";
import * as x509 from "@peculiar/x509";
import { messageOf } from "../../core/index.ts";
import { SetupError } from "./errors.ts";
import type { FleetFolder } from "./folder.ts";
import { authorityFile, numbered, trustedAuthorities } from "./office.ts";

const [AUTHORITY_YEARS, HUB_YEARS] = [30, 2];
/** A device without a clock battery may start in 1970, and learns the time only from its hub. */
const VALID_FROM = new Date(0);
const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };

interface Holder {
  readonly name: x509.Name;
  readonly keys: webcrypto.CryptoKeyPair;
}

export interface HubCertificates {
  /** By their names in the hub's archive. */
  readonly files: Readonly<Record<string, string>>;
  readonly expires: Date;
}

/**
 * Creates the keys that are missing, and a new certificate for the hub. Each authority signs its
 * successor, so that a device may trust any of them.
 */
export async function renewCertificates(folder: FleetFolder): Promise<HubCertificates> {
  const { name, authority, certificateNames } = folder.record;
  const current = await ensureAuthority(folder, authority);
  const keyFile = numbered("hub", authority, "-key.pem");
  if (!folder.has(keyFile)) folder.write(keyFile, newKey());
  const hub = { name: nameOf(`${name} hub`), keys: await readKeys(folder, keyFile) };
  const expires = inYears(HUB_YEARS);
  const chain = [
    await sign(current, hub, expires, [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      // A cluster's members also present it as clients.
      new x509.ExtendedKeyUsageExtension([
        x509.ExtendedKeyUsage.serverAuth,
        x509.ExtendedKeyUsage.clientAuth,
      ]),
      new x509.SubjectAlternativeNameExtension(
        certificateNames.map((value) => ({ type: isIP(value) === 0 ? "dns" : "ip", value })),
      ),
    ]),
  ];
  const trusted = trustedAuthorities(folder);
  let successor = current;
  for (const number of trusted.slice(0, -1).toReversed()) {
    const earlier = await ensureAuthority(folder, number);
    chain.push(await signAuthority(earlier, successor));
    successor = earlier;
  }
  const files = {
    "hub.pem": chain.join(""),
    "hub-key.pem": folder.read(keyFile),
    "ca.pem": trusted.map((number) => folder.read(authorityFile(number))).join(""),
  };
  return { files, expires };
}

async function ensureAuthority(folder: FleetFolder, number: number): Promise<Holder> {
  const [file, keyFile] = [authorityFile(number), numbered("ca", number, "-key.pem")];
  const mismatch = new SetupError(
    `${folder.path(file)} is not the certificate of ${folder.path(keyFile)}`,
  );
  const key = await folder.ensureKey(keyFile, () => {
    if (folder.has(file)) throw mismatch;
    folder.write(keyFile, newKey());
  });
  const keys = await readKeys(folder, keyFile);
  const text = await folder.ensureKey(file, async () => {
    const own = { name: nameOf(`${folder.record.name} authority ${number}`), keys };
    folder.write(file, await signAuthority(own, own));
  });
  try {
    const certificate = new X509Certificate(text);
    if (certificate.checkPrivateKey(createPrivateKey(key)))
      return { name: new x509.X509Certificate(new Uint8Array(certificate.raw)).subjectName, keys };
  } catch {
    // The file has no certificate at all.
  }
  throw mismatch;
}

const signAuthority = (by: Holder, authority: Holder): Promise<string> =>
  sign(by, authority, inYears(AUTHORITY_YEARS), [
    new x509.BasicConstraintsExtension(true, undefined, true),
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
  ]);

async function sign(
  by: Holder,
  holder: Holder,
  notAfter: Date,
  extensions: x509.Extension[],
): Promise<string> {
  const certificate = await x509.X509CertificateGenerator.create({
    subject: holder.name,
    issuer: by.name,
    publicKey: holder.keys.publicKey,
    signingKey: by.keys.privateKey,
    signingAlgorithm: ALGORITHM,
    notBefore: VALID_FROM,
    notAfter,
    extensions: [
      ...extensions,
      await x509.SubjectKeyIdentifierExtension.create(holder.keys.publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(by.keys.publicKey),
    ],
  });
  return `${certificate.toString("pem")}\n`;
}

const nameOf = (commonName: string): x509.Name =>
  new x509.Name([{ CN: [{ utf8String: commonName }] }]);

function newKey(): string {
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: ALGORITHM.namedCurve });
  return privateKey.export({ type: "pkcs8", format: "pem" });
}

async function readKeys(folder: FleetFolder, file: string): Promise<webcrypto.CryptoKeyPair> {
  const { subtle } = webcrypto;
  const text = folder.read(file);
  try {
    const secret = createPrivateKey(text).export({ type: "pkcs8", format: "der" });
    const known = createPublicKey(text).export({ type: "spki", format: "der" });
    return {
      privateKey: await subtle.importKey("pkcs8", secret, ALGORITHM, false, ["sign"]),
      publicKey: await subtle.importKey("spki", known, ALGORITHM, true, ["verify"]),
    };
  } catch (error) {
    throw new SetupError(
      `${folder.path(file)} is not a P-256 key without a password: ${messageOf(error)}`,
    );
  }
}

function inYears(years: number): Date {
  const date = new Date();
  date.setUTCFullYear(date.getUTCFullYear() + years);
  return date;
}
