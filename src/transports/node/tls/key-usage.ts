/** The error for a certificate that is refused because of its key usage. */

/**
 * OpenSSL is stricter about key usage than Go. Node reports only the last error of a verification,
 * and this one hides an unknown issuer, so it cannot be ignored safely.
 */
export const KEY_USAGE_ADVICE =
  "certificate specifies an incompatible key usage: reissue it with keyUsage digitalSignature " +
  "and with extendedKeyUsage serverAuth for a server, clientAuth for a client or both for a " +
  "route (anyExtendedKeyUsage is not enough); its issuers must allow the same extended usage";
