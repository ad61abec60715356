/** The URL resolver over HTTPS: each server trusts, and presents, what its own `resolver_tls` says. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer as createHttpServer } from "node:http";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { accountGet } from "../../../../src/server/accounts/resolver-http.ts";
import { buildClientTls, type TlsSettings } from "../../../../src/transports/node/index.ts";
import { makeCertificates, tlsSettings } from "../../transports/certificates.ts";

test("no resolver uses a connection that another one has verified", async (t) => {
  const { ca, serverCert, serverKey, clientCert, clientKey } = makeCertificates();
  const [cert, key, roots] = [serverCert, serverKey, ca].map((file) => readFileSync(file));
  const options = { cert, key, ca: roots, requestCert: true };
  const server = createServer(options, (_, response) => response.end("token"));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}/A`;
  const ask = async (settings: Partial<TlsSettings>, tries = 60): Promise<string> => {
    const get = accountGet(buildClientTls(tlsSettings(settings)));
    const said = JSON.stringify(await new Promise((resolve) => get(url, resolve)));
    // A busy machine may miss the resolver's own time limit.
    return said.includes("deadline exceeded") && tries > 1 ? ask(settings, tries - 1) : said;
  };
  const own = { certFile: clientCert, keyFile: clientKey };
  assert.equal(await ask({ ...own, caFile: ca }), '{"body":"token"}');
  assert.match(await ask({ ...own, caFile: clientCert }), /"reason"/);
  assert.match(await ask({ caFile: ca }), /"reason"/);
});

test("redirects are followed, up to a limit", async (t) => {
  const locations: Record<string, string> = { "/A": "/b/A", "/b/A": "token", "/loop": "/loop" };
  const server = createHttpServer(({ url = "" }, response) => {
    const location = url === "/ftp" ? "ftp://localhost/" : locations[url];
    if (location === undefined) response.end(url);
    else response.writeHead(url === "/A" ? 301 : 307, { location }).end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  const get = accountGet(buildClientTls(null));
  const ask = async (path: string): Promise<string> => {
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`;
    const said = JSON.stringify(await new Promise((resolve) => get(url, resolve)));
    return said.includes("deadline exceeded") ? ask(path) : said;
  };
  assert.equal(await ask("/A"), '{"body":"/b/token"}');
  assert.match(await ask("/loop"), /stopped after 10 redirects/);
  assert.match(await ask("/ftp"), /unsupported protocol scheme/);
});
