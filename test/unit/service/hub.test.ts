/** What a service does while its hub is away, and with certificates that are renewed. */
import { equal, match } from "node:assert/strict";
import { once } from "node:events";
import { copyFileSync, readFileSync } from "node:fs";
import { connect as connectPlain } from "node:net";
import { join } from "node:path";
import { connect as connectTls } from "node:tls";
import { connect } from "@nats-io/transport-node";
import { startServer } from "../../../src/server/index.ts";
import { HttpServer } from "../../../src/service/http/http-server.ts";
import { DEFAULT_HTTP_LIMITS } from "../../../src/service/options.ts";
import { natsServer, ServerUnderTest, skipWithout, until } from "../../interop/servers.ts";
import { makeCertificates } from "../transports/certificates.ts";
import { accountJwt, crypto, userOf } from "./registry.ts";
import { Person, TestService } from "./rig.ts";
import { Rig } from "./service-rig.ts";
import { slowTest } from "../../support/slow.ts";
import { newKey } from "../../../src/auth/index.ts";

slowTest(
  "a push without a reachable hub is stored, reported, and forwarded later",
  { skip: skipWithout(natsServer) },
  async (t) => {
    const person = new Person();
    await person.frond("service init ngs --nats -1 --leafnodes -1 --http -1");
    const dir = join(person.home, "ngs");
    const [, listen = ""] =
      /^listen: "(.*)"/m.exec(readFileSync(join(dir, "service.conf"), "utf8")) ?? [];
    const service = await TestService.start(t, dir, ["--hub", `nats://${listen}`]);
    const account = newKey(crypto, "account");
    const answer = await fetch(`${await service.url()}/jwt/v1/accounts/${account.key}`, {
      method: "POST",
      body: accountJwt(account, { iat: Math.floor(Date.now() / 1000) }),
    });
    equal(answer.status, 200);
    match(await answer.text(), /the servers do not answer now and will get the account/);

    const config = `listen: "${listen}"\noperator: "${join(dir, "operator.jwt")}"\nresolver { type: full, dir: "jwt" }`;
    const hub = await ServerUnderTest.start(t, natsServer, config);
    const authenticator = userOf(account);
    let client = null;
    while (client === null) {
      client = await connect({ servers: listen, authenticator, reconnect: false }).catch(
        () => null,
      );
      if (client === null) await new Promise((resolve) => setTimeout(resolve, 100));
      equal(hub.child.exitCode, null, hub.text);
    }
    await client.close();
  },
);

slowTest("a renewed certificate is shown after a reload", async (t) => {
  const made = makeCertificates();
  const person = new Person();
  const renew = (cert: string, key: string): void => {
    copyFileSync(cert, join(person.home, "cert.pem"));
    copyFileSync(key, join(person.home, "key.pem"));
  };
  renew(made.serverCert, made.serverKey);
  const tls = "--tls-cert cert.pem --tls-key key.pem";
  await person.frond(`service init ngs --nats -1 --leafnodes -1 --http -1 ${tls}`);
  const service = await TestService.start(t, join(person.home, "ngs"));
  const { hostname, port } = new URL(await service.url());
  const shown = async (): Promise<string> => {
    const socket = connectTls({ host: hostname, port: Number(port), rejectUnauthorized: false });
    await once(socket, "secureConnect");
    const { CN } = socket.getPeerCertificate().subject;
    socket.destroy();
    return String(CN);
  };
  equal(await shown(), "localhost");
  match(await person.frond(`service accounts ls ${join(person.home, "ngs")}`), /0 accounts/);
  renew(made.otherCert, made.otherKey);
  service.child.kill("SIGHUP");
  await service.said(/Reloaded the service/);
  equal(await shown(), "other.test");
  await until(
    () => service.text,
    () => !/error/i.test(service.text),
  );
});

slowTest(
  "a silent connection is closed, with or without TLS",
  // Node's own patience is twice as long.
  { timeout: 60_000 },
  async (t) => {
    const { serverCert, serverKey } = makeCertificates();
    const [cert, key] = [readFileSync(serverCert, "utf8"), readFileSync(serverKey, "utf8")];
    const ends = [null, { cert, key }].map(async (certificate) => {
      const http = await HttpServer.listen({
        host: "127.0.0.1",
        port: -1,
        certificate,
        log: () => undefined,
        limits: () => DEFAULT_HTTP_LIMITS,
        trustedProxies: () => [],
        answer: () => Promise.reject(new Error("nobody asked")),
      });
      t.after(() => http.close());
      const socket = connectPlain(http.port, "127.0.0.1").resume();
      t.after(() => socket.destroy());
      await once(socket, "close");
    });
    await Promise.all(ends);
  },
);

slowTest(
  "bodies that never end share a bound, and a small request is answered beside them",
  async (t) => {
    const http = await HttpServer.listen({
      host: "127.0.0.1",
      port: -1,
      certificate: null,
      log: () => undefined,
      limits: () => DEFAULT_HTTP_LIMITS,
      trustedProxies: () => [],
      answer: () => Promise.resolve({ status: 200, type: "text/plain", body: "" }),
    });
    t.after(() => http.close());
    const post = async (bytes: number): Promise<number> =>
      (await fetch(`http://127.0.0.1:${http.port}`, { method: "POST", body: "x".repeat(bytes) }))
        .status;
    const unfinished = Buffer.from(
      `POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 1000001\r\n\r\n${"x".repeat(1e6)}`,
    );
    const sockets = Array.from({ length: 40 }, () => connectPlain(http.port, "127.0.0.1"));
    for (const socket of sockets) socket.on("error", () => {}).write(unfinished);
    match(String(await Promise.race(sockets.map((one) => once(one, "data")))), /^HTTP\/1.1 503/);
    equal(await post(2000), 200);
    for (const socket of sockets) socket.destroy();
    // More than fit at once: what has ended, well or not, gives its memory back.
    for (let [taken, tried] = [0, 0]; taken < 40; tried++) {
      equal(tried < 400, true);
      if ((await post(1e6)) === 200) taken++;
    }
  },
);

slowTest("a hub follows suspensions, restores and a deletion in quick succession", async (t) => {
  const person = new Person();
  await person.frond("service init ngs --nats -1 --leafnodes -1 --http -1");
  const dir = join(person.home, "ngs");
  const options = { host: "127.0.0.1", port: -1, operator: [join(dir, "operator.jwt")] };
  const hub = await startServer({
    ...options,
    resolver: { type: "full", dir: join(person.home, "jwt") },
  });
  t.after(() => hub.stop());
  const service = await TestService.start(t, dir, ["--hub", hub.clientUrl]);
  const rig = Object.assign(new Rig(), { dir, url: await service.url() });
  const account = newKey(crypto, "account");
  const jwt = accountJwt(account, { iat: Math.floor(Date.now() / 1000) });
  equal((await rig.ask("POST", `/jwt/v1/accounts/${account.key}`, jwt)).status, 200);
  await person.frond(`service backup ${dir} copy`);
  const admits = () =>
    connect({ servers: hub.clientUrl, authenticator: userOf(account), reconnect: false }).then(
      (client) => client.close().then(() => true),
      () => false,
    );
  for (const action of ["suspend", "resume", "suspend", "resume", "suspend"]) {
    equal((await rig.admin("POST", `/${account.key}/${action}`, {})).status, 200);
    equal(await admits(), action === "resume", action);
  }
  await person.frond(`service restore ${dir} copy`);
  equal(await admits(), true);
  equal((await rig.admin("POST", `/${account.key}/delete`, {})).status, 200);
  equal(await admits(), false);
  await person.frond(`service restore ${dir} copy`);
  equal(await admits(), true);
});
