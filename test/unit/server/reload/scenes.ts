/** Servers that together have every block of `Options` that a reload can change. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import type { TestContext } from "node:test";
import type { Options } from "../../../../src/config/index.ts";
import type { StartOptions } from "../../../../src/server/index.ts";
import { nodePlatform } from "../../../../src/platform/platform.ts";
import { checkStart } from "../../../../src/server/program/start-options.ts";
import { FrondServer } from "../../../../src/server/server.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { Key } from "../../auth/fixtures.ts";
import { reservePorts } from "../../../support/ports.ts";
import { makeCertificates } from "../../transports/certificates.ts";
import { Operator } from "../operators.ts";

const PERMISSIONS = `{
  publish { allow: "p.>", deny: "p.x" }, subscribe { allow: "s.>", deny: "s.x" }
  allow_responses { max: 1, expires: "1s" }
}`;

const logins = (name: string): string => `
  default_permissions ${PERMISSIONS}
  users: [
    { user: ${name}, password: secret, permissions ${PERMISSIONS} }
    { nkey: ${new Key("user").public}, permissions ${PERMISSIONS} }
  ]`;

const MAPPINGS = 'mappings { from: [{ destination: to, weight: "50%" }] }';

const accounts = (): string => `accounts {
  A {
    ${logins("alice")}
    ${MAPPINGS}
    exports: [{ service: "ask", latency { subject: "took", sampling: 50 } }, { stream: "news" }]
    limits { max_connections: 10 }
    msg_trace { dest: "trace", sampling: 50 }
    jetstream: enabled
  }
  B {
    imports: [{ service { account: A, subject: "ask" } }, { stream { account: A, subject: "news" } }]
    jetstream: enabled
  }
}`;

const JETSTREAM = `jetstream {
  max_mem: 64MB, max_file: 64MB
  streams: [{ name: S, account: A, storage: memory, mirror { name: O, domain: hub } }
    { name: T, account: A, storage: memory, sources: [{ name: O, domain: hub }] }]
  buckets: [{ name: K, account: A, storage: memory, mirror { name: P, domain: hub } }]
}`;

/** Whatever it dials, it dials at `closedPort`. */
function fullScene(closedPort: number, mqttPort: number): StartOptions {
  const { ca, serverCert, serverKey } = makeCertificates();
  const pair = `cert_file: "${serverCert}", key_file: "${serverKey}"`;
  const tls = `tls { certs: [{ ${pair} }], ca_file: "${ca}" }`;
  const [listen, peer] = ['listen: "127.0.0.1:-1"', `127.0.0.1:${closedPort}`];
  const configFile = join(directory(), "server.conf");
  writeFileSync(
    configFile,
    `server_name: site, ${listen}, http: "127.0.0.1:-1", store_dir: "${directory()}"
${tls}
authorization {
  ${logins("bob")}
  auth_callout { issuer: ${new Key("account").public}, auth_users: [bob] }
}
${accounts()}
${MAPPINGS}
${JETSTREAM}
proxies { trusted: [{ key: ${new Key("user").public} }] }
websocket { ${listen}, ${tls}, authorization { timeout: 5 } }
mqtt { ${listen}, ${tls}, authorization { timeout: 5 }, listeners: [{ listen: "127.0.0.1:${mqttPort}", ${tls} }] }
leafnodes {
  ${listen}, ${tls}
  authorization { users: [{ user: pump, password: secret }] }
  spools: [{ name: pump, account: A, store: memory, subjects: ["down.>"] }]
  remotes: [{
    url: "wss://${peer}", account: A, ${tls}
    proxy { url: "https://${peer}", ${tls} }
    jetstream_cluster_migrate: true
    spool { store: memory, subjects: ["up.>"] }
    fleet {}
  }]
}`,
  );
  return { configFile };
}

/** A cluster member with a gateway. It cannot have JetStream. */
function clusterScene(closedPort: number): StartOptions {
  const { ca, serverCert, serverKey } = makeCertificates();
  const tls = { certs: [{ certFile: serverCert, keyFile: serverKey }], caFile: ca };
  const [url, rule] = [`nats://127.0.0.1:${closedPort}`, { allow: ["a.>"], deny: ["a.b"] }];
  const authorization = { user: "route", password: "secret" };
  const permissions = { import: rule, export: rule };
  return {
    cluster: { name: "here", port: -1, tls, authorization, permissions, routes: [url] },
    gateway: {
      name: "here",
      port: -1,
      tls,
      authorization,
      gateways: [{ name: "there", urls: [url], tls }],
    },
  };
}

async function urlResolverScene(t: TestContext): Promise<StartOptions> {
  const operator = new Operator();
  const http = createServer(({ url = "" }, response) =>
    response.end(operator.preload.get(url.slice(1))),
  );
  await once(http.listen(0, "127.0.0.1"), "listening");
  t.after(() => http.close().closeAllConnections());
  const { ca, clientCert, clientKey } = makeCertificates();
  return operator.options({
    resolver: `URL(http://127.0.0.1:${(http.address() as AddressInfo).port}/)`,
    resolverPreload: null,
    resolverTls: { certs: [{ certFile: clientCert, keyFile: clientKey }], caFile: ca },
  });
}

const fullResolverScene = (): StartOptions =>
  new Operator().options({ resolver: { type: "full", dir: directory() } });

/** Each member is changed on the first server whose pattern matches its path. */
export async function scenes(
  t: TestContext,
  closedPort: number,
): Promise<[RegExp, StartOptions][]> {
  const [mqttPort = 0] = await reservePorts(1);
  return [
    [/^(cluster|gateway)\./, clusterScene(closedPort)],
    [/^resolver(Tls\.|Preload|\.url)/, await urlResolverScene(t)],
    [/^(resolver|pinsNoAccount|defaultSentinel|operator|trustedKeys)/, fullResolverScene()],
    [/^/, fullScene(closedPort, mqttPort)],
  ];
}

export interface Scene {
  readonly server: FrondServer;
  /** The server has a copy of these. */
  readonly options: Options;
  readonly log: string[];
}

export async function startScene(t: TestContext, input: StartOptions): Promise<Scene> {
  const [platform, log] = [nodePlatform(), new Array<string>()];
  const { options, origin } = checkStart(input, platform.files.config).loaded;
  const logger = {
    debugEnabled: false,
    traceEnabled: false,
    log: (level: string, _label: string, text: string) => void log.push(`${level} ${text}`),
  };
  const server = new FrondServer(structuredClone(options), { logger, origin, platform });
  t.after(() => server.stop());
  await server.start();
  return { server, options, log };
}
