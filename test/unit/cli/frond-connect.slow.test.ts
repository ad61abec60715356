/** How `frond` reaches a server: URLs, authorities, credentials files and nsc contexts. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { delimiter, join } from "node:path";
import { test, type TestContext } from "node:test";
import { createUser } from "@nats-io/nkeys";
import { startServer, type StartOptions } from "../../../src/server/index.ts";
import { issue, saved } from "../transports/x509.ts";
import { Desk } from "./frond-helpers.ts";

const PUB = ["pub", "a", "b", "--timeout", "60s"];
const CREDS = `-----BEGIN NATS USER JWT-----\nthe.jwt\n------END NATS USER JWT------\n
-----BEGIN USER NKEY SEED-----\n${Buffer.from(createUser().getSeed()).toString()}\n------END SEED------`;

async function serve(t: TestContext, options: StartOptions) {
  const server = await startServer(options);
  t.after(() => server.stop());
  return server;
}

test("a WebSocket URL keeps its path", async (t) => {
  const http = createServer();
  await once(http.listen(0, "127.0.0.1"), "listening");
  t.after(() => http.close());
  (await serve(t, { port: null })).attach(http, { path: "/edge/nats" });
  const url = `ws://127.0.0.1:${(http.address() as AddressInfo).port}/edge/nats?site=3`;
  for (const args of [PUB, ["rtt", "1"]]) {
    const { code, err } = await new Desk(t).run([...args, "-s", url]);
    assert.equal(code, 0, err);
  }
});

test("an IP address is verified as such, with the machine's authorities", async (t) => {
  const ca = issue({ subject: "/CN=firm" });
  const env = { SSL_CERT_FILE: saved(ca).certFile };
  const run = async (name: string, scheme: string, variables = {}) => {
    const tls = {
      ...saved(issue({ subject: "/CN=x", altNames: [name], issuer: ca })),
      timeout: 6e4,
    };
    const url = `${scheme}://127.0.0.1:${(await serve(t, { tls })).inner.clientPort}`;
    return new Desk(t).run([...PUB, "-s", url], variables);
  };
  assert.equal((await run("IP:127.0.0.1", "tls", env)).code, 0);
  assert.equal((await run("IP:127.0.0.1", "nats", env)).code, 0);
  assert.match((await run("DNS:localhost", "tls", env)).err, /failed to verify certificate/);
  assert.match((await run("IP:127.0.0.1", "tls")).err, /unknown authority/);
});

test("a credentials file from Windows works, and a wrong one is named", async (t) => {
  const { clientUrl } = await serve(t, {});
  const desk = new Desk(t);
  writeFileSync(join(desk.home, "good.creds"), `\uFEFF${CREDS.replaceAll("\n", "\r\n")}`);
  writeFileSync(join(desk.home, "bad.creds"), CREDS.slice(0, 80));
  assert.equal((await desk.run([...PUB, "-s", clientUrl, "--creds", "good.creds"])).code, 0);
  const { err } = await desk.run([...PUB, "-s", clientUrl, "--creds", "bad.creds"]);
  assert.match(err, /"bad\.creds" has no seed/);
});

test(
  "a context's nsc key supplies URL and user",
  { skip: process.platform === "win32" },
  async (t) => {
    const { clientUrl } = await serve(t, { trace: false });
    const desk = new Desk(t);
    const at = (name: string): string => join(desk.home, name);
    const profile = { user_creds: at("u.creds"), operator: { service: [clientUrl] } };
    const nsc = `#!/bin/sh\n[ "$3" = nsc://O/A/U ] && echo '${JSON.stringify(profile)}'\n`;
    writeFileSync(at("nsc"), nsc, { mode: 0o755 });
    writeFileSync(at("c.json"), '{"nsc":"O/A/U"}');
    const run = () =>
      desk.run([...PUB, "--context", at("c.json")], { PATH: desk.home + delimiter + "/bin" });
    assert.match((await run()).err, /u\.creds: no such file/);
    writeFileSync(at("u.creds"), CREDS);
    assert.equal((await run()).code, 0);
  },
);
