/** The certificates that most TLS tests share. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TlsSettings } from "../../../src/transports/node/index.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { type Certificate, issue, saved } from "./x509.ts";

export interface TestCertificates {
  readonly folder: string;
  readonly ca: string;
  readonly serverCert: string;
  readonly serverKey: string;
  readonly otherCert: string;
  readonly otherKey: string;
  /** For other.test too, with an RSA key. */
  readonly rsaPair: () => { readonly certFile: string; readonly keyFile: string };
  /** A file in which the CA and another one have signed each other, and neither itself. */
  readonly crossSigned: () => string;
  readonly clientCert: string;
  readonly clientKey: string;
}

/** A CA, two server certificates (localhost, other.test) and a client certificate with odd names. */
export function makeCertificates(): TestCertificates {
  const folder = directory();
  const ca = issue({ subject: "/CN=test ca" });
  const make = (name: string, subject: string, altNames: string[], rsa = false) =>
    saved(issue({ subject, altNames, rsa, issuer: ca }), folder, name);
  const server = make("server", "/O=Acme/CN=localhost", ["DNS:localhost", "IP:127.0.0.1"]);
  const other = make("other", "/CN=other.test", ["DNS:other.test"]);
  const altNames = ["email:bob@acme.test", "DNS:bob.acme.test", "URI:spiffe://acme/bob"];
  const client = make("client", "/C=US/O=Acme, Inc/OU=Eng/CN=www", altNames);
  return {
    folder,
    ca: saved(ca, folder, "ca").certFile,
    serverCert: server.certFile,
    serverKey: server.keyFile,
    otherCert: other.certFile,
    otherKey: other.keyFile,
    rsaPair: () => make("rsa", "/CN=other.test", ["DNS:other.test"], true),
    crossSigned: () => {
      const next = issue({ subject: "/CN=next ca" });
      const signed = (keyOf: Certificate, issuer: Certificate): string =>
        issue({ subject: keyOf.subject, keyOf, issuer, ca: true }).cert;
      const file = join(folder, "cross.pem");
      writeFileSync(file, signed(ca, next) + signed(next, ca));
      return file;
    },
    clientCert: client.certFile,
    clientKey: client.keyFile,
  };
}

/** TLS settings with the configuration's defaults. */
export function tlsSettings(over: Partial<TlsSettings>): TlsSettings {
  return {
    certFile: null,
    keyFile: null,
    caFile: null,
    certs: [],
    verify: false,
    verifyAndMap: false,
    insecure: false,
    cipherSuites: [],
    curvePreferences: [],
    minVersion: null,
    pinnedCerts: [],
    ...over,
  };
}
