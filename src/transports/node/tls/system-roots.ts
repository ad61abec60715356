/**
 * The certificate authorities that this machine trusts, found where Go finds them. Node by itself
 * trusts only the list compiled into it.
 */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { getCACertificates, rootCertificates } from "node:tls";

/** The bundles of Linux distributions and the BSDs. The first one that can be read is used. */
const BUNDLE_FILES = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/ssl/ca-bundle.pem",
  "/etc/pki/tls/cacert.pem",
  "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
  "/usr/local/etc/ssl/cert.pem",
  "/etc/ssl/cert.pem",
];
/** Every file in these directories is read. The last one is Android's. */
const DIRECTORIES = [
  "/etc/ssl/certs",
  "/etc/pki/tls/certs",
  "/usr/local/share/certs",
  "/etc/openssl/certs",
  "/system/etc/security/cacerts",
];
const CERTIFICATE = /-----BEGIN CERTIFICATE-----([A-Za-z\d+/=\s]+)-----END CERTIFICATE-----/g;

/** Where the roots are searched. Tests supply their own. */
export interface TrustStore {
  readonly platform: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly bundleFiles: readonly string[];
  readonly directories: readonly string[];
  /** `tls.getCACertificates`, or nothing if that fails. */
  nodeRoots(type: "system" | "default"): readonly string[];
}

let cached: { readonly key: string; readonly roots: string[] } | undefined;

/**
 * The machine's roots as PEM, for the `ca` option of a TLS connection. They are read once, and
 * again only if `SSL_CERT_FILE` or `SSL_CERT_DIR` changes. Callers must not modify the array.
 */
export function systemRoots(): string[] {
  const { env, platform } = process;
  const key = `${env["SSL_CERT_FILE"]}\0${env["SSL_CERT_DIR"]}`;
  if (cached?.key !== key) {
    const store = { platform, env, bundleFiles: BUNDLE_FILES, directories: DIRECTORIES, nodeRoots };
    cached = { key, roots: readRoots(store) };
  }
  return cached.roots;
}

/**
 * `SSL_CERT_FILE` replaces the system's bundle and `SSL_CERT_DIR` its directories. Node's own list
 * is used only where those hold nothing (a minimal container), and on macOS and Windows, whose
 * stores Node reads incompletely. Roots that were added to Node, for example by
 * `NODE_EXTRA_CA_CERTS`, are always trusted.
 */
export function readRoots(store: TrustStore): string[] {
  const { SSL_CERT_FILE: file, SSL_CERT_DIR: dirs, NODE_EXTRA_CA_CERTS: extra } = store.env;
  const isWindows = store.platform === "win32";
  const hasNativeStore = isWindows || store.platform === "darwin";
  const bundles = file ? [file] : isWindows ? [] : store.bundleFiles;
  const directories = dirs ? dirs.split(isWindows ? ";" : ":") : isWindows ? [] : store.directories;
  const found = certificatesIn([
    bundles.map(textOf).find((text) => text !== "") ?? "",
    ...directories.flatMap(filesIn).map(textOf),
    ...(hasNativeStore ? store.nodeRoots("system") : []),
  ]);
  const builtIn = certificatesIn(rootCertificates);
  const added = [
    ...certificatesIn([extra ? textOf(extra) : ""]),
    ...certificatesIn(store.nodeRoots("default")).filter((one) => !builtIn.includes(one)),
  ];
  const base = hasNativeStore || found.length === 0 ? builtIn : [];
  return [...new Set([...found, ...base, ...added])];
}

function nodeRoots(type: "system" | "default"): readonly string[] {
  try {
    return getCACertificates(type);
  } catch {
    return [];
  }
}

/** One normalised block per certificate, so that duplicates are equal strings. */
function certificatesIn(texts: readonly string[]): string[] {
  return texts.flatMap((text) =>
    Array.from(text.matchAll(CERTIFICATE), ([, body = ""]) => {
      const lines = body.replaceAll(/\s/g, "").replaceAll(/.{1,64}/g, "$&\n");
      return `-----BEGIN CERTIFICATE-----\n${lines}-----END CERTIFICATE-----\n`;
    }),
  );
}

function filesIn(directory: string): string[] {
  try {
    return readdirSync(directory).map((name) => join(directory, name));
  } catch {
    return [];
  }
}

/** "" for a missing or unreadable file, and for a pipe or device, which could block. */
function textOf(path: string): string {
  try {
    return statSync(path).isFile() ? readFileSync(path, "latin1") : "";
  } catch {
    return "";
  }
}
