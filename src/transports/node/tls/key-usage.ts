/** Handles certificates that OpenSSL rejects for their key usage although Go accepts them. */
import type { X509Certificate } from "node:crypto";
import { RUNTIME } from "../runtime.ts";

const ANY_EXTENDED_USAGE = "2.5.29.37.0";
/** OpenSSL's trust settings, in DER: trusted for serverAuth and clientAuth. */
const TRUST_FOR_TLS = Buffer.from("3016301406082b0601050507030106082b06010505070302", "hex");

/**
 * A certificate of `ca_file` as PEM. Unless its extended key usage restricts it, it is marked as
 * trusted for TLS. OpenSSL then skips the key usage of this one certificate, as Go does, and still
 * checks chain, dates and names. So a peer's self-signed certificate works whatever its key usage.
 */
export function trustAnchor(certificate: X509Certificate): string {
  // Bun and Deno do not use OpenSSL, and ignore a TRUSTED CERTIFICATE block.
  if (RUNTIME !== "Node") return certificate.toString();
  const extendedUsage = certificate.keyUsage as readonly string[] | undefined;
  if (extendedUsage?.includes(ANY_EXTENDED_USAGE) === false) return certificate.toString();
  const body = Buffer.concat([certificate.raw, TRUST_FOR_TLS]).toBase64();
  const lines = body.replaceAll(/.{1,64}/g, "$&\n");
  return `-----BEGIN TRUSTED CERTIFICATE-----\n${lines}-----END TRUSTED CERTIFICATE-----\n`;
}

/**
 * The error for a certificate that is not itself in `ca_file`. It cannot be ignored safely: Node
 * reports only the last verification error, so this one may hide an unknown issuer.
 */
export const KEY_USAGE_ADVICE =
  "certificate specifies an incompatible key usage: reissue it with keyUsage digitalSignature " +
  "and with extendedKeyUsage serverAuth for a server, clientAuth for a client or both for a " +
  "route (anyExtendedKeyUsage is not enough); its issuers must allow the same extended usage";
