/** A peer's malformed certificate affects only its own handshake. An uncaught exception fails these tests. */
import { equal, ok, rejects } from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { test, type TestContext } from "node:test";
import { connect, createSecureContext, type SecureContext, TLSSocket } from "node:tls";
import {
  buildClientTls,
  buildServerTls,
  upgradeClientTls,
  upgradeServerTls,
} from "../../../src/transports/node/index.ts";
import { tlsSettings } from "./certificates.ts";
import { socketPair } from "./wires.ts";
import { type CertificateRequest, issue, saved } from "./x509.ts";

const TIMEOUT = 120_000;
const authority = issue({ subject: "/CN=ca" });
const caFile = saved(authority).certFile;
const STRANGER = { subject: "/CN=localhost", altNames: ["DNS:localhost"] };
const TRUSTED = { ...STRANGER, issuer: authority };
const intact = issue(TRUSTED);
const ignore = (): void => {};

/** Changes each byte of a certificate in turn. With `isInChain`, the peer sends it as its issuer. */
function* peersWith(request: CertificateRequest, isInChain: boolean): Generator<SecureContext> {
  const position = { at: 0, end: 1 };
  const alter = (signed: Buffer): void => {
    position.end = signed.length;
    signed.writeUint8(signed.readUint8(position.at) ^ 0x10, position.at);
  };
  for (; position.at < position.end; position.at++) {
    const { cert, key } = issue({ ...request, alter });
    const pair = isInChain ? { cert: intact.cert + cert, key: intact.key } : { cert, key };
    try {
      yield createSecureContext({ ...pair, ciphers: "DEFAULT@SECLEVEL=0" });
    } catch {
      // OpenSSL cannot send this one.
    }
  }
}

type Handshake = (t: TestContext, peer: SecureContext) => Promise<unknown>;

function listener(): Handshake {
  const tls = buildServerTls(tlsSettings({ ...saved(intact), caFile, verify: true }));
  return async (t, secureContext) => {
    const { client, server } = await socketPair(t);
    const peer = connect({ socket: client.lend(), secureContext, rejectUnauthorized: false });
    peer.on("error", ignore);
    return upgradeServerTls(server, tls, TIMEOUT).finally(() => peer.destroy());
  };
}

function dialler(insecure: boolean): Handshake {
  const tls = buildClientTls(tlsSettings({ caFile, insecure }));
  const options = { serverName: "localhost", timeoutMs: TIMEOUT };
  return async (t, secureContext) => {
    const { client, server } = await socketPair(t);
    const peer = new TLSSocket(server.lend(), { isServer: true, secureContext });
    peer.on("error", ignore);
    return upgradeClientTls(client, tls, options).finally(() => peer.destroy());
  };
}

for (const [side, handshake, verifies] of [
  ["a listener", listener(), true],
  ["a remote", dialler(false), true],
  ["an insecure remote", dialler(true), false],
] as const)
  for (const [what, request, isInChain] of [
    ["a stranger's certificate", STRANGER, false],
    ["a trusted certificate", TRUSTED, false],
    ["a certificate in the chain", { subject: "/CN=ca", altNames: ["DNS:ca"] }, true],
  ] as const)
    test(`${side} survives any changed byte of ${what}`, async (t) => {
      const handshakes = { tried: 0, accepted: 0 };
      for (const peer of peersWith(request, isInChain)) {
        handshakes.tried++;
        await handshake(t, peer).then(
          () => handshakes.accepted++,
          (error: Error) => equal(error.name, "TlsHandshakeError"),
        );
      }
      ok(handshakes.tried > 50, `${handshakes.tried} handshakes`);
      if (verifies && request === STRANGER) equal(handshakes.accepted, 0);
      await handshake(t, createSecureContext(intact));
    });

test("malformed alternative names are refused by a listener, and ignored by an insecure remote", async (t) => {
  const peer = createSecureContext(issue({ ...TRUSTED, altNames: ["unknown:localhost"] }));
  await rejects(listener()(t, peer), { certificates: /CN=localhost/ });
  await dialler(true)(t, peer);
});

test("any exception in reading a peer's certificate fails only that handshake", async (t) => {
  const handshakes = [listener(), dialler(false)];
  t.mock.getter(X509Certificate.prototype, "validTo", () => {
    throw new Error("unreadable");
  });
  for (const handshake of handshakes)
    await rejects(handshake(t, createSecureContext(intact)), { message: "unreadable" });
});
