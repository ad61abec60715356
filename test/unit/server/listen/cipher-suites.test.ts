/** A peer that has only insecure cipher suites is refused, unless `allow_insecure_cipher_suites` is set. */
import { rejects } from "node:assert/strict";
import { once } from "node:events";
import { test, type TestContext } from "node:test";
import nodeTls, { connect } from "node:tls";
import { issue, saved } from "../../transports/x509.ts";
import { logged, start } from "../peers.ts";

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

const INSECURE = "AES128-SHA:AES128-GCM-SHA256:ECDHE-RSA-AES128-SHA256:ECDHE-RSA-AES256-SHA384";
const REQUEST = "GET /healthz HTTP/1.0\r\n\r\n";

const optionsWith = (more: object) => ({
  port: -1,
  httpsPort: -1,
  tls: { ...TLS, ...more, handshakeFirst: true },
  websocket: { port: -1, tls: { ...TLS, ...more } },
});

test("every port refuses insecure suites, and the log names the option for them", async (t) => {
  const { server, log } = await start(t, optionsWith({}));
  for (const url of [server.clientUrl, server.websocketUrl, server.monitoringUrl]) {
    const port = Number(new URL(url).port);
    await rejects(visit(t, port, INSECURE, REQUEST), /handshake failure/);
    for (const suite of ["ECDHE-RSA-AES128-GCM-SHA256", "ECDHE-RSA-AES128-SHA"])
      await visit(t, port, suite, REQUEST);
  }
  await logged(log, /^error .*allow_insecure_cipher_suites/);
});

test("a device with a secure suite that Go lacks needs no option", async (t) => {
  const tls = { ...saved(issue({ subject: "/CN=hub" })), timeout: 120_000, handshakeFirst: true };
  const { server } = await start(t, { port: -1, tls });
  for (const suite of ["ECDHE-ECDSA-AES128-CCM", "ECDHE-ECDSA-ARIA128-GCM-SHA256"])
    await visit(t, server.inner.clientPort, suite);
});

test("allow_insecure_cipher_suites admits an old device, also after a reload", async (t) => {
  const { server } = await start(t, optionsWith({}));
  await server.update({ tls: { allowInsecureCipherSuites: true } });
  await visit(t, server.inner.clientPort, INSECURE);
});

test("a list that Node was given still applies, without its insecure suites", async (t) => {
  const usual = nodeTls.DEFAULT_CIPHERS;
  t.after(() => (nodeTls.DEFAULT_CIPHERS = usual));
  const portWith = async (list: string): Promise<number> => {
    nodeTls.DEFAULT_CIPHERS = list;
    return (await start(t, optionsWith({}))).server.inner.clientPort;
  };
  const listed = "ECDHE-RSA-AES256-GCM-SHA384";
  const port = await portWith(`${listed}:${INSECURE}`);
  await visit(t, port, listed);
  await rejects(visit(t, port, `ECDHE-RSA-AES128-SHA:${INSECURE}`), /handshake failure/);
  await rejects(visit(t, await portWith("TLS_AES_256_GCM_SHA384"), listed), /alert/);
});

test("a list of Node without a secure suite gets an error with a remedy that works", async (t) => {
  const usual = nodeTls.DEFAULT_CIPHERS;
  t.after(() => (nodeTls.DEFAULT_CIPHERS = usual));
  for (const list of [`TLS_AES_128_GCM_SHA256:${INSECURE}`, INSECURE]) {
    nodeTls.DEFAULT_CIPHERS = list;
    await rejects(
      start(t, optionsWith({})),
      /cipher-list .* TLS 1\.2.* allow_insecure_cipher_suites/,
    );
  }
  const { server } = await start(t, optionsWith({ allowInsecureCipherSuites: true }));
  await visit(t, server.inner.clientPort, INSECURE);
});
