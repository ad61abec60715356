/** Which certificate authorities are trusted without `ca_file`. */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { rootCertificates } from "node:tls";
import { directory } from "../../../src/testing/servers/directory.ts";
import { readRoots, type TrustStore } from "../../../src/transports/node/tls/system-roots.ts";

const pem = (name: string) =>
  `-----BEGIN CERTIFICATE-----\r\n${name}\r\n-----END CERTIFICATE-----\r\n`;
const root = directory();
const at = (name: string) => join(root, name);
for (const name of ["certs", "own", "more"]) {
  mkdirSync(at(name));
  writeFileSync(at(`${name}/a.pem`), pem(name));
}
writeFileSync(at("certs/copy.0"), pem("bundle"));
for (const name of ["bundle", "later", "file", "extra"]) writeFileSync(at(name), pem(name));

/** The test certificates by name, and "node" if Node's own list is among the roots. */
function trusted(over: Partial<TrustStore>): string[] {
  const roots = readRoots({
    platform: "linux",
    env: {},
    bundleFiles: [at("missing"), at("bundle"), at("later")],
    directories: [at("certs"), at("missing")],
    nodeRoots: (type) => (type === "system" ? [pem("keychain")] : rootCertificates),
    ...over,
  });
  const names = roots.map((one) => one.split("\n")[1] ?? "");
  return [...new Set(names.map((name) => (name.length > 10 ? "node" : name)))];
}

test("the first bundle and every directory of the system are trusted", () => {
  assert.deepEqual(trusted({}), ["bundle", "certs"]);
});

test("SSL_CERT_FILE replaces the bundle, and SSL_CERT_DIR the directories", () => {
  const SSL_CERT_DIR = `${at("own")}:${at("more")}`;
  assert.deepEqual(trusted({ env: { SSL_CERT_DIR } }), ["bundle", "own", "more"]);
  const env = { SSL_CERT_FILE: at("file"), SSL_CERT_DIR: at("own") };
  assert.deepEqual(trusted({ env }), ["file", "own"]);
});

test("NODE_EXTRA_CA_CERTS adds roots, and Node's list stands in for an empty store", () => {
  const env = { NODE_EXTRA_CA_CERTS: at("extra") };
  assert.deepEqual(trusted({ env }), ["bundle", "certs", "extra"]);
  assert.deepEqual(trusted({ env, bundleFiles: [], directories: [] }), ["node", "extra"]);
});

test("Windows and macOS add their native store to Node's list", () => {
  assert.deepEqual(trusted({ platform: "win32" }), ["keychain", "node"]);
  assert.deepEqual(trusted({ platform: "darwin" }), ["bundle", "certs", "keychain", "node"]);
});
