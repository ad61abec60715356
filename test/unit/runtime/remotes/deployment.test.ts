/** Remotes on real machines: the system's authorities, key usage, URLs and credentials files. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import type { Server } from "../../../../src/server/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { leafTarget } from "../../../../src/transports/node/websocket/websocket-dial.ts";
import { slowTest } from "../../../support/slow.ts";
import { type CertificateRequest, issue, saved } from "../../transports/x509.ts";
import { logged, start, until } from "../../server/peers.ts";

const timeout = 120_000;
const ca = issue({ subject: "/CN=firm" });
const caFile = saved(ca).certFile;
const certificate = (more: Partial<CertificateRequest> = {}) => ({
  ...saved(issue({ subject: "/CN=x", altNames: ["IP:127.0.0.1"], issuer: ca, ...more })),
  timeout,
});

slowTest("without ca_file, both sides of a link trust the machine's authorities", async (t) => {
  const { env } = process;
  t.after(() => void (process.env = env));
  process.env = { ...env, SSL_CERT_FILE: caFile, SSL_CERT_DIR: directory() };
  const tls = certificate();
  const { server: hub } = await start(t, {
    leafnodes: { port: -1, tls: { ...tls, verify: true } },
  });
  const { server } = await start(t, { leafnodes: { remotes: [{ url: hub.leafUrl, tls }] } });
  await server.ready({ links: true, timeout });
});

const UNUSABLE: Record<
  string,
  [hub: Partial<CertificateRequest>, leaf: Partial<CertificateRequest>]
> = {
  "anyExtendedKeyUsage alone": [{ extKeyUsage: ["any"] }, {}],
  "keyCertSign alone": [{ keyUsage: ["keyCertSign"] }, {}],
  "keyEncipherment alone at a client": [{}, { keyUsage: ["keyEncipherment"] }],
};

for (const [what, [atHub, atLeaf]] of Object.entries(UNUSABLE)) {
  test(`a certificate with ${what} is refused with what to change`, async (t) => {
    const tls = { ...certificate(atHub), caFile, verify: true };
    const hub = await start(t, { leafnodes: { port: -1, tls } });
    const remote = { url: hub.server.leafUrl, tls: { ...certificate(atLeaf), caFile } };
    const leaf = await start(t, { leafnodes: { remotes: [remote] } });
    await logged((atLeaf.keyUsage ? hub : leaf).log, /key usage: reissue it with keyUsage/);
  });
}

/** Both sides present one self-signed certificate, and have it in `ca_file`. */
async function linkWith(t: TestContext, request: Partial<CertificateRequest>): Promise<string> {
  const own = saved(issue({ subject: "/CN=x", altNames: ["IP:127.0.0.1"], ...request }));
  const tls = { ...own, caFile: own.certFile, timeout };
  const hub = await start(t, { leafnodes: { port: -1, tls: { ...tls, verify: true } } });
  const leaf = await start(t, { leafnodes: { remotes: [{ url: hub.server.leafUrl, tls }] } });
  const failure = () => [...leaf.log, ...hub.log].find((line) => line.includes("x509"));
  await until("a result", () =>
    Boolean(failure() ?? leaf.server.inner.remotes.all[0]?.state === "up"),
  );
  return failure() ?? "up";
}

test("a certificate in ca_file is accepted whatever its key usage", async (t) => {
  assert.equal(await linkWith(t, { keyUsage: ["keyCertSign"] }), "up");
  assert.equal(await linkWith(t, { keyUsage: ["keyEncipherment"], ca: false }), "up");
  assert.equal(await linkWith(t, { extKeyUsage: ["any"] }), "up");
});

test("a certificate in ca_file still needs the right name, dates and extended usage", async (t) => {
  const keyUsage = ["keyCertSign"] as const;
  assert.match(await linkWith(t, { keyUsage, altNames: ["DNS:other"] }), /valid for other/);
  assert.match(await linkWith(t, { keyUsage, days: -1 }), /expired/);
  assert.match(await linkWith(t, { extKeyUsage: ["clientAuth"] }), /key usage/);
});

test("an expired authority in ca_file is refused on both sides", async (t) => {
  const expired = issue({ subject: "/CN=old", issuer: ca, ca: true, days: -1 });
  const anchor = saved(expired).certFile;
  const [old, valid] = [certificate({ issuer: expired }), certificate({})];
  for (const [atHub, atLeaf] of [
    [old, { caFile: anchor }],
    [
      { ...valid, caFile: anchor, verify: true },
      { ...old, caFile },
    ],
  ]) {
    const hub = await start(t, { leafnodes: { port: -1, tls: { ...atHub, timeout } } });
    const remote = { url: hub.server.leafUrl, tls: { ...atLeaf, timeout } };
    const leaf = await start(t, { leafnodes: { remotes: [remote] } });
    await logged(atHub === old ? leaf.log : hub.log, /certificate has expired/);
  }
});

test("a certificate in ca_file that is no authority cannot issue others", async (t) => {
  const issuer = issue({ subject: "/CN=plain", ca: false });
  const hub = await start(t, { leafnodes: { port: -1, tls: certificate({ issuer }) } });
  const remote = { url: hub.server.leafUrl, tls: { caFile: saved(issuer).certFile, timeout } };
  const leaf = await start(t, { leafnodes: { remotes: [remote] } });
  await logged(leaf.log, /TLS leafnode handshake error/);
});

test("/leafnode is appended to the path of a WebSocket URL, before its query", () => {
  const targets = {
    "": "/leafnode",
    "/": "/leafnode",
    "?a=1": "/leafnode?a=1",
    "/bus/?to=/x/#top": "/bus/leafnode?to=/x/",
    "//a b//é%2F": "/a%20b/%C3%A9%2F/leafnode",
  };
  for (const [path, target] of Object.entries(targets)) assert.equal(leafTarget(path), target);
});

test("a proxy's TLS handshake ends at its own tls.timeout", async (t) => {
  const silent = createServer((socket) => socket.on("error", () => {}).resume());
  await once(silent.listen(0, "127.0.0.1"), "listening");
  t.after(() => silent.close());
  const url = `https://127.0.0.1:${(silent.address() as AddressInfo).port}`;
  const sockets: Socket[] = [];
  silent.on("connection", (socket) => sockets.push(socket));
  const leafWith = async (ms: number): Promise<{ server: Server; log: string[] }> => {
    const remote = { url: "ws://127.0.0.1:1", proxy: { url, tls: { caFile, timeout: ms } } };
    return start(t, { leafnodes: { remotes: [remote] } });
  };
  const [patient, hasty] = [await leafWith(timeout), await leafWith(1)];
  await logged(hasty.log, /proxy TLS handshake failed: TLS handshake timeout/);
  assert.ok(!patient.log.some((line) => line.includes("handshake failed")));
  await Promise.all([patient.server.stop(), hasty.server.stop()]);
  await until("the end of both handshakes", () => sockets.every(({ destroyed }) => destroyed));
});

test("a malformed credentials file is named at the start and at each attempt", async (t) => {
  const credentials = join(directory(), "edge.creds");
  writeFileSync(credentials, "hello");
  const { server: hub } = await start(t, { leafnodes: { port: -1 } });
  const { log } = await start(t, { leafnodes: { remotes: [{ url: hub.leafUrl, credentials }] } });
  await logged(log, /Remote Credentials file ".*edge\.creds" malformed: it has no JWT/);
  await logged(log, /Credentials file malformed: ".*edge\.creds" has no JWT/);
});
