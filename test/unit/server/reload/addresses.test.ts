/** A reload and the addresses that a server has bound or dials: the monitoring port and the resolver. */
import { equal, match, rejects } from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import type { TLSSocket } from "node:tls";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { makeCertificates } from "../../transports/certificates.ts";
import { Operator, user } from "../operators.ts";
import { start } from "../peers.ts";

const http = (host: string): string => `http: "${host}:-1"`;

const HOSTS: readonly (readonly [before: string, after: string, isAccepted: boolean])[] = [
  ["http: -1", "http_port: -1", true],
  ["http_port: -1", http("0.0.0.0"), true],
  [http(""), http("0.0.0.0"), true],
  [http("[::]"), http("0.0.0.0"), true],
  [http("[::]"), "http_port: -1", true],
  [`host: 127.0.0.1, ${http("127.0.0.1")}`, "host: 127.0.0.1, http_port: -1", true],
  [http("localhost"), http("127.0.0.1"), true],
  ['http: "0.0.0.0:0"', 'http: "127.0.0.1:0"', true],
  [http("0.0.0.0"), http("127.0.0.1"), false],
  [http("[::]"), http("127.0.0.1"), false],
  ["http_port: -1", http("localhost"), false],
  [http("localhost"), http("127.0.0.2"), false],
  [`host: 127.0.0.1, ${http("0.0.0.0")}`, "host: 127.0.0.1, http_port: -1", false],
];

for (const [a, b, isAccepted] of HOSTS) {
  test(`a reload ${isAccepted ? "accepts" : "refuses"} the step between ${a} and ${b}`, async (t) => {
    for (const [before, after] of [
      [a, b],
      [b, a],
    ]) {
      const configFile = join(directory(), "server.conf");
      writeFileSync(configFile, `port: -1, ${before}`);
      const { server } = await start(t, { configFile });
      await server.update({ debug: false });
      writeFileSync(configFile, `port: -1, ${after}`);
      const reloading = server.reload({ configFile });
      await (isAccepted ? reloading : rejects(reloading, /not supported for HTTPHost: old=/));
      await server.stop();
    }
  });
}

test("after a reload, the resolver presents the certificate of the new resolver_tls", async (t) => {
  const [operator, own, other] = [new Operator(), makeCertificates(), makeCertificates()];
  const [first, second] = [operator.account(), operator.account()];
  const [cert, key, ca] = [own.serverCert, own.serverKey, other.ca].map((one) => readFileSync(one));
  const verified = new Map<string, boolean>();
  const options = { cert, key, ca, requestCert: true, rejectUnauthorized: false };
  const https = createServer(options, ({ url = "", socket }, response) => {
    verified.set(url.slice(1), (socket as TLSSocket).authorized);
    response.end(operator.preload.get(url.slice(1)));
  });
  await once(https.listen(0, "127.0.0.1"), "listening");
  t.after(() => https.close().closeAllConnections());
  const { server, log } = await operator.start(t, {
    resolver: `URL(https://127.0.0.1:${(https.address() as AddressInfo).port}/)`,
    resolverPreload: null,
    resolverTls: { caFile: own.ca },
  });
  await user(t, server, first);
  await server.update({ resolverTls: { certFile: other.clientCert, keyFile: other.clientKey } });
  await user(t, server, second);
  equal(verified.get(first.public), false);
  equal(verified.get(second.public), true);

  const resolverTls = server.inner.options.resolverTls && {
    ...server.inner.options.resolverTls,
    caFile: join(directory(), "missing.pem"),
  };
  await server.inner.reload({ ...server.inner.options, resolverTls }, null);
  match(log.join("\n"), /warn .*keeps its former resolver_tls: .*missing\.pem/);
});

for (const resolver of ["URL(https://127.0.0.1:1/)", "MEMORY"])
  test(`the resolver that stays keeps its resolver_tls after a reload to ${resolver}`, async (t) => {
    const [operator, own, other] = [new Operator(), makeCertificates(), makeCertificates()];
    const account = operator.account();
    const [cert, key] = [own.serverCert, own.serverKey].map((one) => readFileSync(one));
    const https = createServer({ cert, key }, ({ url = "" }, response) =>
      response.end(operator.preload.get(url.slice(1))),
    );
    await once(https.listen(0, "127.0.0.1"), "listening");
    t.after(() => https.close().closeAllConnections());
    const { server, log } = await operator.start(t, {
      resolver: `URL(https://127.0.0.1:${(https.address() as AddressInfo).port}/)`,
      resolverPreload: null,
      resolverTls: { caFile: own.ca },
    });
    await server.update({ resolver, resolverTls: { caFile: other.ca } });
    match(log.join("\n"), /warn .*The resolver stays as it is/);
    await user(t, server, account);
  });
