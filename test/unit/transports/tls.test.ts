import assert from "node:assert/strict";
import { createHash, randomBytes, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect as connectTls, createServer, type TLSSocket } from "node:tls";
import type { TlsState } from "../../../src/core/index.ts";
import {
  buildClientTls,
  buildServerTls,
  clientSocket,
  listenTcp,
  peekForTls,
  upgradeClientTls,
  upgradeServerTls,
  wireFromSocket,
  type TlsSettings,
} from "../../../src/transports/node/index.ts";
import { makeCertificates, tlsSettings, type TestCertificates } from "./certificates.ts";
import { Recorder, socketPair, type WirePair } from "./wires.ts";

/** A limit for what must happen, however busy the machine is. */
const HANDSHAKE_MS = 120_000;

const encode = (text: string): Uint8Array => new TextEncoder().encode(text);
const randomHex = (bytes: number): string => randomBytes(bytes).toString("hex");

/** What a peer without roots knows of the issuer is what came with the certificate. */
const sentIssuer = (socket: TLSSocket): boolean =>
  (socket.getPeerCertificate(true).issuerCertificate as unknown) !== undefined;

describe("tls", () => {
  let certificates: TestCertificates;
  before(() => {
    certificates = makeCertificates();
  });

  const serverSettings = (over: Partial<TlsSettings> = {}): TlsSettings =>
    tlsSettings({
      certFile: certificates.serverCert,
      keyFile: certificates.serverKey,
      caFile: certificates.ca,
      ...over,
    });
  const clientSettings = (over: Partial<TlsSettings> = {}): TlsSettings =>
    tlsSettings({ caFile: certificates.ca, ...over });

  function handshakes(
    pair: WirePair,
    server: TlsSettings,
    client: TlsSettings,
    serverName = "localhost",
  ): Promise<[PromiseSettledResult<unknown>, PromiseSettledResult<unknown>]> {
    return Promise.allSettled([
      upgradeServerTls(pair.server, buildServerTls(server), HANDSHAKE_MS),
      upgradeClientTls(pair.client, buildClientTls(client), {
        serverName,
        timeoutMs: HANDSHAKE_MS,
      }),
    ]);
  }

  test("a plain INFO goes out first, then both sides upgrade in place", async (t) => {
    const pair = await socketPair(t);
    pair.server.write(encode("INFO {}\r\n"));
    const server = upgradeServerTls(pair.server, buildServerTls(serverSettings()), HANDSHAKE_MS);
    pair.client.resume();
    await pair.clientSaw.until((saw) => saw.text === "INFO {}\r\n");
    const options = { serverName: "localhost", timeoutMs: HANDSHAKE_MS };
    const state = await upgradeClientTls(pair.client, buildClientTls(clientSettings()), options);
    assert.equal(state.version, "1.3");
    assert.match(state.cipher, /^TLS_(AES|CHACHA20)/);
    assert.equal((await server).peerCertificates.length, 0);
    assert.equal(pair.server.tls?.version, "1.3");
    pair.server.resume();
    pair.client.resume();
    pair.client.write(encode("CONNECT {}\r\n"));
    await pair.serverSaw.until((saw) => saw.text === "CONNECT {}\r\n");
    pair.server.writev([encode("PO"), encode("NG\r\n")]);
    await pair.clientSaw.until((saw) => saw.text.endsWith("PONG\r\n"));
    pair.server.end(120_000);
    await pair.clientSaw.until((saw) => saw.closes.length === 1);
    await pair.serverSaw.until((saw) => saw.closes.length === 1);
    assert.deepEqual(pair.clientSaw.closes, [null]);
  });

  test("a large frame drains over tls", async (t) => {
    const pair = await socketPair(t);
    await handshakes(pair, serverSettings(), clientSettings());
    pair.server.resume();
    pair.client.resume();
    assert.ok(pair.server.write(new Uint8Array(8_000_000)) > 0);
    await pair.clientSaw.until((saw) => saw.bytes === 8_000_000);
    await pair.serverSaw.until((saw) => saw.drains.at(-1) === 0);
  });

  test("a frame that is reported as sent may be overwritten at once", async (t) => {
    const pair = await socketPair(t);
    await handshakes(pair, serverSettings(), clientSettings());
    pair.server.resume();
    pair.client.resume();
    const texts = ["one", "two", "three"];
    const queued = texts.map((text) => {
      const frame = encode(text);
      const left = pair.server.write(frame);
      if (left === 0) frame.fill(0);
      return left;
    });
    assert.equal(queued[0], 0);
    await pair.clientSaw.until((saw) => saw.bytes === texts.join("").length);
    assert.equal(pair.clientSaw.text, texts.join(""));
    await pair.serverSaw.until((saw) => saw.drains.at(-1) === 0);
  });

  for (const mode of ["off", "s2_uncompressed", "s2_fast"] as const)
    test(`a paused wire delivers nothing, and later all before the end (${mode})`, async (t) => {
      const pair = await socketPair(t);
      await handshakes(pair, serverSettings(), clientSettings());
      const { client, server, serverSaw } = pair;
      client.compress("write", mode);
      server.compress("read", mode);
      const record = serverSaw.data.bind(serverSaw);
      let isPaused = false;
      serverSaw.data = (chunk) => {
        record(isPaused ? encode("while paused") : chunk);
        isPaused = true;
        server.pause();
        setTimeout(() => {
          isPaused = false;
          server.resume();
        }, 1);
      };
      // Each TLS record holds several S2 chunks, and each read several records.
      const texts = Array.from({ length: 40 }, (_, i) => `${i},`.repeat(1000) + randomHex(1000));
      for (const text of texts) client.write(encode(text));
      client.end(120_000);
      server.resume();
      await serverSaw.until((saw) => saw.closes.length === 1);
      assert.equal(serverSaw.text, texts.join(""));
    });

  test("all records that were read before the wire opened are delivered", async (t) => {
    const pair = await socketPair(t);
    await handshakes(pair, serverSettings(), clientSettings());
    const socket = pair.server.lend();
    let sent = "";
    for (const text of ["one", "two", "three"]) {
      pair.client.write(encode(text));
      sent += text;
      while (socket.readableLength < sent.length) await sleep(1);
    }
    pair.server.giveBack(socket);
    pair.server.resume();
    pair.client.end(120_000);
    await pair.serverSaw.until((saw) => saw.closes.length === 1);
    assert.equal(pair.serverSaw.text, sent);
  });

  test("records that arrive together are one chunk, and those of other sockets stay apart", async (t) => {
    const pairs = [await socketPair(t), await socketPair(t)];
    const chunks: string[][] = [[], []];
    for (const [i, pair] of pairs.entries()) {
      await handshakes(pair, serverSettings(), clientSettings());
      pair.server.resume();
      pair.client.write(encode("hello"));
      await pair.serverSaw.until((saw) => saw.text === "hello");
      pair.server.pause();
      const record = pair.serverSaw.data.bind(pair.serverSaw);
      pair.serverSaw.data = (chunk) => {
        chunks[i]?.push(Buffer.from(chunk).toString());
        record(chunk);
      };
      const socket = pair.client.lend();
      for (const text of ["one", "two", "three"])
        await new Promise((resolve) => socket.write(`${text}${i} `, resolve));
      await new Promise<void>((resolve) => socket.end(resolve));
    }
    for (const { server } of pairs) server.resume();
    for (const { serverSaw } of pairs) await serverSaw.until((saw) => saw.closes.length === 1);
    assert.deepEqual(chunks, [["one0 two0 three0 "], ["one1 two1 three1 "]]);
  });

  test("a client certificate is verified and described", async (t) => {
    const pair = await socketPair(t);
    const client = clientSettings({
      certFile: certificates.clientCert,
      keyFile: certificates.clientKey,
    });
    const [server] = await handshakes(pair, serverSettings({ verify: true }), client);
    assert.equal(server.status, "fulfilled");
    const peer = pair.server.tls?.peerCertificates[0];
    const x509 = new X509Certificate(readFileSync(certificates.clientCert));
    assert.deepEqual(peer, {
      subject: "CN=www,OU=Eng,O=Acme\\, Inc,C=US",
      emails: ["bob@acme.test"],
      dnsNames: ["bob.acme.test"],
      uris: ["spiffe://acme/bob"],
      spkiSha256: createHash("sha256")
        .update(x509.publicKey.export({ type: "spki", format: "der" }))
        .digest("hex"),
      certSha256: createHash("sha256").update(x509.raw).digest("hex"),
      pem: x509.toString(),
      notAfter: Date.parse(x509.validTo),
    });
  });

  for (const minVersion of ["1.2", "1.3"] as const) {
    test(`a client without a certificate is refused (at least ${minVersion})`, async (t) => {
      const pair = await socketPair(t);
      const settings = serverSettings({ verify: true, minVersion });
      const [server] = await handshakes(pair, settings, clientSettings());
      assert.equal(server.status, "rejected");
      assert.equal(server.reason.message, "tls: client didn't provide a certificate");
      await pair.serverSaw.until((saw) => saw.closes.length === 1);
    });
  }

  for (const minVersion of ["1.2", "1.3"] as const) {
    test(`verify: optional admits a client without a certificate (at least ${minVersion})`, async (t) => {
      const pair = await socketPair(t);
      const settings = serverSettings({ verify: "optional", minVersion });
      const [server] = await handshakes(pair, settings, clientSettings());
      assert.equal(server.status, "fulfilled");
      assert.deepEqual(pair.server.tls?.peerCertificates, []);
    });
  }

  for (const verify of [true, "optional"] as const) {
    test(`a client certificate of an unknown authority is refused (verify: ${verify})`, async (t) => {
      const pair = await socketPair(t);
      const stranger = makeCertificates();
      const client = clientSettings({ certFile: stranger.clientCert, keyFile: stranger.clientKey });
      const [server] = await handshakes(pair, serverSettings({ verify }), client);
      assert.equal(server.status, "rejected");
      assert.match(server.reason.message, /x509: certificate signed by unknown authority/);
      assert.match(server.reason.certificates, /^ \(CN=www,.* SHA-256: [0-9a-f]{64}\)$/);
    });
  }

  test("the server's certificate is checked against roots and name", async (t) => {
    const strange = await socketPair(t);
    const other = clientSettings({ caFile: makeCertificates().ca });
    const [, unknown] = await handshakes(strange, serverSettings(), other);
    assert.equal(unknown.status, "rejected");
    assert.match(unknown.reason.message, /x509: certificate signed by unknown authority/);
    const named = await socketPair(t);
    const [, wrong] = await handshakes(named, serverSettings(), clientSettings(), "example.test");
    assert.equal(wrong.status, "rejected");
    assert.match(
      wrong.reason.message,
      /x509: certificate is valid for localhost, not example.test/,
    );
    const insecure = await socketPair(t);
    const settings = tlsSettings({ insecure: true });
    const [, fine] = await handshakes(insecure, serverSettings(), settings, "example.test");
    assert.equal(fine.status, "fulfilled");
    const address = await socketPair(t);
    const [, ip] = await handshakes(address, serverSettings(), clientSettings(), "127.0.0.1");
    assert.equal(ip.status, "fulfilled");
  });

  for (const maxVersion of ["TLSv1.2", "TLSv1.3"] as const) {
    test(`a dialler sends only the configured chain and trusts only ca_file (${maxVersion})`, async (t) => {
      const { clientCert, clientKey: keyFile, serverCert, serverKey, ca } = certificates;
      const withAuthority = join(certificates.folder, "client-chain.pem");
      writeFileSync(withAuthority, Buffer.concat([readFileSync(clientCert), readFileSync(ca)]));
      const own = { cert: readFileSync(serverCert), key: readFileSync(serverKey) };
      const options = { ...own, maxVersion, requestCert: true, rejectUnauthorized: false };
      const server = createServer(options).listen(0, "127.0.0.1");
      t.after(() => server.close());
      await once(server, "listening");
      const to = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
      for (const certFile of [clientCert, withAuthority]) {
        const tls = buildClientTls(clientSettings({ certFile, keyFile }));
        for (const time of ["first", "second"]) {
          const socket = clientSocket(tls, to);
          const [[peer]] = await Promise.all([
            once(server, "secureConnection") as Promise<[TLSSocket]>,
            once(socket, "secureConnect"),
          ]);
          const isSent = sentIssuer(peer.on("error", () => {}));
          socket.destroy();
          assert.equal(isSent, certFile === withAuthority, `the ${time} time`);
        }
      }
      // Its own authority, which has the same name as the server's.
      const other = makeCertificates();
      const foreign = clientSettings({
        certFile: other.clientCert,
        keyFile: other.clientKey,
        caFile: other.ca,
      });
      await assert.rejects(once(clientSocket(buildClientTls(foreign), to), "secureConnect"), {
        code: /^UNABLE_TO_(GET_ISSUER|VERIFY)|^CERT_SIGNATURE_FAILURE/,
      });
    });
  }

  for (const maxVersion of ["TLSv1.2", "TLSv1.3"] as const) {
    test(`a client that offers its last session gets in, and proves itself again (${maxVersion})`, async (t) => {
      const tls = buildServerTls(serverSettings({ verify: true }));
      const names: (string | undefined)[] = [];
      const server = await listenTcp({ host: "127.0.0.1", port: 0 }, (socket) => {
        const wire = wireFromSocket(socket, new Recorder());
        t.after(() => wire.destroy());
        const greet = ({ peerCertificates }: TlsState): void => {
          names.push(peerCertificates[0]?.emails[0]);
          wire.write(encode("in"));
        };
        upgradeServerTls(wire, tls, HANDSHAKE_MS).then(greet, () => {});
      });
      t.after(() => server.close());
      const { clientCert, clientKey, ca } = certificates;
      const own = { cert: readFileSync(clientCert), key: readFileSync(clientKey) };
      const to = { ...own, ca: readFileSync(ca), host: "127.0.0.1", port: server.port, maxVersion };
      let session: Buffer | undefined;
      for (let time = 0; time < 2; time++) {
        const socket = connectTls({ ...to, session }).on(
          "session",
          (next: Buffer) => (session = next),
        );
        await once(socket, "data");
        assert.ok(!socket.isSessionReused());
        socket.destroy();
      }
      assert.deepEqual(names, ["bob@acme.test", "bob@acme.test"]);
    });
  }

  test("without a certificate a listener is made, and its handshakes fail", async (t) => {
    const [server] = await handshakes(await socketPair(t), tlsSettings({}), clientSettings());
    assert.match(server.status === "rejected" ? String(server.reason) : "", /no certificates/);
  });

  test("a key that does not match is named with its pair's number", () => {
    const { serverCert: certFile, serverKey, clientKey } = certificates;
    const certs = [serverKey, clientKey].map((keyFile) => ({ certFile, keyFile }));
    assert.throws(() => buildServerTls(tlsSettings({ certs })), /pair 2\/2: tls: private key/);
  });

  for (const [how, from, to] of [
    ["has another label", / CERTIFICATE/g, " X509 CERTIFICATE"],
    ["is commented out", /^-/g, "# -"],
    ["ends with more", /-\s*$/g, "- old\n"],
    ["has a header", /^.*\n/g, "$&Comment: old\n\n"],
  ] as const)
    test(`an authority whose block ${how} is not trusted, as in nats-server`, async (t) => {
      const { serverCert, serverKey, clientCert, ca } = certificates;
      const caFile = join(certificates.folder, "odd.pem");
      writeFileSync(
        caFile,
        readFileSync(clientCert, "utf8") + readFileSync(ca, "utf8").replaceAll(from, to),
      );
      const server = createServer({ cert: readFileSync(serverCert), key: readFileSync(serverKey) });
      t.after(() => server.close());
      await once(server.listen(0, "127.0.0.1"), "listening");
      const { port } = server.address() as AddressInfo;
      const socket = clientSocket(buildClientTls(clientSettings({ caFile })), {
        host: "127.0.0.1",
        port,
      });
      t.after(() => socket.destroy());
      await assert.rejects(once(socket, "secureConnect"), { code: /^UNABLE_TO/ });
    });

  test("a server sends the chain that is configured, and nothing more", async (t) => {
    const withAuthority = join(certificates.folder, "chain.pem");
    const files = [certificates.serverCert, certificates.ca].map((file) => readFileSync(file));
    writeFileSync(withAuthority, Buffer.concat(files));
    for (const [certFile, expected] of [
      [certificates.serverCert, false],
      [withAuthority, true],
    ] as const) {
      const server = await listenTcp({ host: "127.0.0.1", port: 0 }, (socket) => {
        const wire = wireFromSocket(socket, new Recorder());
        t.after(() => wire.destroy());
        const tls = buildServerTls(serverSettings({ certFile, verify: true }));
        upgradeServerTls(wire, tls, HANDSHAKE_MS).catch(() => {});
      });
      t.after(() => server.close());
      for (const servername of ["", "localhost"]) {
        const to = { host: "127.0.0.1", port: server.port, servername, rejectUnauthorized: false };
        const socket = connectTls(to).on("error", () => {});
        await once(socket, "secureConnect");
        assert.equal(sentIssuer(socket), expected, `server, asked for "${servername}"`);
        socket.destroy();
      }
    }
  });

  test("of several pairs the side that dials presents the first", async (t) => {
    const pair = await socketPair(t);
    const certs = [
      { certFile: certificates.clientCert, keyFile: certificates.clientKey },
      { certFile: certificates.otherCert, keyFile: certificates.otherKey },
    ];
    await handshakes(pair, serverSettings({ verify: true }), clientSettings({ certs }));
    const { raw } = new X509Certificate(readFileSync(certificates.clientCert));
    assert.equal(
      pair.server.tls?.peerCertificates[0]?.certSha256,
      createHash("sha256").update(raw).digest("hex"),
    );
  });

  test("the server name picks among several certificates", async (t) => {
    const pair = await socketPair(t);
    const certs = [
      { certFile: certificates.serverCert, keyFile: certificates.serverKey },
      { certFile: certificates.otherCert, keyFile: certificates.otherKey },
    ];
    const [, client] = await handshakes(
      pair,
      tlsSettings({ certs }),
      clientSettings(),
      "other.test",
    );
    assert.equal(client.status, "fulfilled");
  });

  test("the server name picks among certificates whose keys differ in kind; without one the first", async (t) => {
    const first = { certFile: certificates.serverCert, keyFile: certificates.serverKey };
    const server = tlsSettings({ certs: [first, certificates.rsaPair()] });
    for (const name of ["other.test", "localhost", "127.0.0.1"]) {
      const [, client] = await handshakes(await socketPair(t), server, clientSettings(), name);
      assert.equal(client.status, "fulfilled", name);
    }
  });

  test("ca_file may hold the peer's own certificate in place of a root, and then no other passes", async (t) => {
    const { clientCert, clientKey, serverCert, otherCert } = certificates;
    const client = clientSettings({ certFile: clientCert, keyFile: clientKey, caFile: serverCert });
    for (const [caFile, status] of [
      [clientCert, "fulfilled"],
      [otherCert, "rejected"],
    ] as const) {
      const server = serverSettings({ caFile, verify: true });
      const [outcome] = await handshakes(await socketPair(t), server, client);
      assert.equal(outcome.status, status);
    }
  });

  test("of two certificates for one name a peer gets the first", async (t) => {
    const ecdsa = { certFile: certificates.otherCert, keyFile: certificates.otherKey };
    const both = [ecdsa, certificates.rsaPair()];
    for (const certs of [both, both.toReversed()]) {
      const pair = await socketPair(t);
      await handshakes(pair, tlsSettings({ certs }), clientSettings(), "other.test");
      const first = readFileSync(certs[0]?.certFile ?? "", "utf8");
      assert.equal(pair.client.tls?.peerCertificates[0]?.pem, first);
    }
  });

  test("a handshake ends also where ca_file holds two authorities that signed each other", async (t) => {
    const { clientCert: certFile, clientKey: keyFile } = certificates;
    const caFile = certificates.crossSigned();
    const server = serverSettings({ caFile, verify: "optional" });
    for (const own of [{}, { certFile, keyFile }]) {
      const outcomes = await handshakes(
        await socketPair(t),
        server,
        clientSettings({ caFile, ...own }),
      );
      assert.deepEqual(
        outcomes.map(({ status }) => status),
        ["fulfilled", "fulfilled"],
      );
    }
  });

  test("a verified peer has a chain up to the root, for auth callouts; one that nobody verified has none", async (t) => {
    const { clientCert, clientKey, ca } = certificates;
    const client = clientSettings({ certFile: clientCert, keyFile: clientKey });
    const chain = [clientCert, ca].map((file) => readFileSync(file, "utf8"));
    for (const verify of [true, "optional", false] as const) {
      const pair = await socketPair(t);
      await handshakes(pair, serverSettings({ verify }), client);
      assert.deepEqual(pair.server.tls?.verifiedChain?.(), verify === false ? undefined : chain);
    }
  });

  test("pinned certificates admit only those listed", async (t) => {
    const spki = new X509Certificate(readFileSync(certificates.serverCert)).publicKey;
    const pin = createHash("sha256").update(spki.export({ type: "spki", format: "der" }));
    const good = await socketPair(t);
    const pinned = clientSettings({ pinnedCerts: [pin.digest("hex")] });
    const [, client] = await handshakes(good, serverSettings(), pinned);
    assert.equal(client.status, "fulfilled");
    const bad = await socketPair(t);
    const wrong = clientSettings({ pinnedCerts: ["0".repeat(64)] });
    const [, refused] = await handshakes(bad, serverSettings(), wrong);
    assert.equal(refused.status, "rejected");
    assert.equal(refused.reason.message, "certificate not pinned");
  });

  test("a silent peer times out; one that speaks plainly is a probe", async (t) => {
    const silent = await socketPair(t);
    const tls = buildServerTls(serverSettings());
    await assert.rejects(upgradeServerTls(silent.server, tls, 20), {
      message: "TLS handshake timeout",
      timedOut: true,
    });
    const plain = await socketPair(t);
    plain.client.write(encode('CONNECT {"verbose":false}\r\nPING\r\n'));
    await assert.rejects(upgradeServerTls(plain.server, tls, HANDSHAKE_MS), {
      message: "tls: first record does not look like a TLS handshake",
      probe: true,
    });
  });

  test("the first byte tells tls from plain text, and is not lost", async (t) => {
    const plain = await socketPair(t);
    plain.client.write(encode("CONNECT"));
    assert.equal(await peekForTls(plain.server, HANDSHAKE_MS), "other");
    plain.server.resume();
    await plain.serverSaw.until((saw) => saw.text === "CONNECT");
    const silent = await socketPair(t);
    assert.equal(await peekForTls(silent.server, 10), "nothing");
    const pair = await socketPair(t);
    const options = { serverName: "localhost", timeoutMs: HANDSHAKE_MS };
    const client = upgradeClientTls(pair.client, buildClientTls(clientSettings()), options);
    assert.equal(await peekForTls(pair.server, HANDSHAKE_MS), "tls");
    await upgradeServerTls(pair.server, buildServerTls(serverSettings()), HANDSHAKE_MS);
    await client;
  });

  test("versions and suites can be limited", async (t) => {
    const pair = await socketPair(t);
    const cipherSuites = ["TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"];
    const [server] = await handshakes(
      pair,
      serverSettings({ cipherSuites, curvePreferences: ["X25519MLKEM768", "CurveP256"] }),
      clientSettings(),
    );
    assert.equal(server.status, "fulfilled");
  });

  test("settings that cannot be used are refused with the reference's texts", () => {
    const build = (over: Partial<TlsSettings>) => (): unknown =>
      buildServerTls(serverSettings(over));
    const garbage = join(certificates.folder, "garbage.pem");
    writeFileSync(garbage, "garbage");
    const pairError = "error parsing X509 certificate/key pair: ";
    const rows: [Partial<TlsSettings>, string][] = [
      [{ keyFile: null }, "missing 'key_file' in TLS configuration"],
      [{ certFile: null }, "missing 'cert_file' in TLS configuration"],
      [{ certFile: "/nowhere.pem" }, `${pairError}open /nowhere.pem: no such file or directory`],
      [
        { keyFile: certificates.otherKey },
        `${pairError}tls: private key does not match public key`,
      ],
      [{ certFile: garbage }, `${pairError}tls: failed to find any PEM data in certificate input`],
      [{ caFile: garbage }, "failed to parse root ca certificate"],
      [{ cipherSuites: ["NONE"] }, "unrecognized cipher NONE"],
      [{ curvePreferences: ["P1"] }, "unrecognized curve preference P1"],
    ];
    for (const [over, message] of rows) assert.throws(build(over), { message });
  });
});
