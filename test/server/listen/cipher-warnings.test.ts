/** A peer with an insecure cipher suite is admitted with a warning, unless `cipher_suites` excludes it. */
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { once } from "node:events";
import { connect as connectTcp } from "node:net";
import { test, type TestContext } from "node:test";
import { connect } from "node:tls";
import { CIPHER_SUITES } from "../../../src/config/tables/tls.ts";
import { CipherWarnings } from "../../../src/core/runtime/log/cipher-warnings.ts";
import { issue, saved } from "../../transports/x509.ts";
import { dialWebSocket, logged, start } from "../peers.ts";

const TLS = { ...saved(issue({ subject: "/CN=hub", rsa: true })), timeout: 120_000 };
const OLD_PEER = { maxVersion: "TLSv1.2", rejectUnauthorized: false } as const;

/** Resolves when the server has sent something inside TLS. */
async function visit(t: TestContext, port: number, ciphers: string, request = ""): Promise<void> {
  const socket = connect({ host: "127.0.0.1", port, ciphers, ...OLD_PEER });
  t.after(() => socket.destroy());
  socket.write(request);
  await once(socket, "data");
  socket.destroy();
}

test("each insecure suite in use is logged once, with the peer's address", async (t) => {
  const tls = { ...TLS, handshakeFirst: true };
  const { server, log } = await start(t, {
    port: -1,
    httpsPort: -1,
    tls,
    websocket: { port: -1, tls: TLS },
  });
  for (const suite of ["ECDHE-RSA-AES128-GCM-SHA256", "AES128-SHA", "AES128-SHA"])
    await visit(t, server.inner.clientPort, suite);
  await dialWebSocket(t, server.websocketUrl, {
    ...OLD_PEER,
    ciphers: "ECDHE-RSA-AES128-SHA256",
  }).until(/INFO/);
  await visit(
    t,
    Number(new URL(server.monitoringUrl).port),
    "AES256-SHA",
    "GET /healthz HTTP/1.0\r\n\r\n",
  );
  deepEqual(
    log.flatMap(
      (line) => /^warn .*127\.0\.0\.1:\d+.*insecure cipher suite (\w+)/.exec(line)?.[1] ?? [],
    ),
    [
      "TLS_RSA_WITH_AES_128_CBC_SHA",
      "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256",
      "TLS_RSA_WITH_AES_256_CBC_SHA",
    ],
  );
});

test("a handshake after INFO is checked too", async (t) => {
  const { server, log } = await start(t, { leafnodes: { port: -1, tls: TLS } });
  const socket = connectTcp(Number(new URL(server.leafUrl).port), "127.0.0.1");
  await once(socket, "data");
  const secure = connect({ socket, ciphers: "AES128-GCM-SHA256", ...OLD_PEER });
  match(await logged(log, /insecure cipher suite/), /TLS_RSA_WITH_AES_128_GCM_SHA256/);
  secure.destroy();
});

test("cipher_suites refuses a peer that has only insecure suites", async (t) => {
  const tls = { ...TLS, handshakeFirst: true, cipherSuites: CIPHER_SUITES };
  const { server } = await start(t, { port: -1, tls });
  await rejects(visit(t, server.inner.clientPort, "AES128-SHA:ECDHE-RSA-AES128-SHA256"));
  await visit(t, server.inner.clientPort, "ECDHE-RSA-AES128-GCM-SHA256");
});

test("the warning is repeated after an hour, and no secure suite gets one", () => {
  const warnings = new CipherWarnings();
  const warns = (at: number): boolean =>
    warnings.warningFor("TLS_RSA_WITH_AES_128_CBC_SHA", at) !== null;
  deepEqual([0, 3_599_999, 3_600_000].map(warns), [true, false, true]);
  for (const suite of CIPHER_SUITES) equal(warnings.warningFor(suite, 0), null);
});
