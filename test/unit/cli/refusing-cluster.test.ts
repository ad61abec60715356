/** The commands and the service try each member of a cluster once, and end with the cause of the refusal. */
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { connectToHub } from "../../../src/service/hub/hub-connection.ts";
import { initService } from "../../../src/service/index.ts";
import { readServiceFolder } from "../../../src/service/setup/folder.ts";
import { NodeCrypto } from "../../../src/platform/crypto/crypto.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { reservePorts } from "../../support/ports.ts";
import { Desk } from "./frond-helpers.ts";

const PATIENCE = { timeout: 180_000 };
const FULL = "maximum connections exceeded";
const REFUSALS = [
  FULL,
  "maximum account active connections exceeded",
  "Authorization Violation",
  "User Authentication Expired",
];

/** Members that announce each other. Each refuses with its text, or admits for null. "down" does not listen. */
async function cluster(t: TestContext, answers: readonly (string | null)[]) {
  const ports = await reservePorts(answers.length);
  const urls = ports.map((port) => `127.0.0.1:${port}`);
  const info = { proto: 1, version: "2.15.4", max_payload: 1024, connect_urls: urls };
  const attempts = answers.map(() => 0);
  for (const [i, answer] of answers.entries()) {
    if (answer === "down") continue;
    const member = createServer((socket) => {
      attempts[i] = (attempts[i] ?? 0) + 1;
      socket.on("error", () => {}).write(`INFO ${JSON.stringify(info)}\r\n`);
      const refuse = () => socket.write(`-ERR '${answer}'\r\n`, () => socket.destroy());
      // A server's own limit applies before the login.
      if (answer === FULL) refuse();
      else if (answer !== null) socket.once("data", refuse);
      else socket.on("data", (data) => data.includes("PING") && socket.write("PONG\r\n"));
    });
    await once(member.listen(ports[i], "127.0.0.1"), "listening");
    t.after(() => member.close());
  }
  return { url: urls[0] ?? "", attempts };
}

const publish = (t: TestContext, url: string) =>
  new Desk(t).run(["--timeout", "60s", "-s", url, "pub", "a", "b"]);

test("a command tries each member once, and ends with every cause", PATIENCE, async (t) => {
  const { url, attempts } = await cluster(t, REFUSALS);
  const { code, err } = await publish(t, url);
  equal(code, 1);
  for (const refusal of REFUSALS) match(err, new RegExp(refusal));
  deepEqual(attempts, [1, 1, 1, 1]);
});

test("a command moves on to an announced member that admits it", PATIENCE, async (t) => {
  const { url, attempts } = await cluster(t, [FULL, FULL, null]);
  equal((await publish(t, url)).code, 0);
  deepEqual(attempts, [1, 1, 1]);
});

test("the service tries each member once, and ends with the cause", PATIENCE, async (t) => {
  const { dir } = await initService(join(directory(), "ngs"));
  const folder = readServiceFolder(dir, new NodeCrypto());
  for (const refusal of REFUSALS) {
    const { url, attempts } = await cluster(t, [refusal, refusal, refusal]);
    await rejects(connectToHub(folder, url), { message: refusal });
    // The client gives up a login that two members have refused.
    deepEqual(
      attempts.toSorted((a, b) => a - b),
      refusal.startsWith("maximum") ? [1, 1, 1] : [0, 1, 1],
    );
  }
  const { url } = await cluster(t, [FULL, "down"]);
  await rejects(connectToHub(folder, url), new RegExp(`${url}: ${FULL}; .*ECONNREFUSED`));
});

test("a command names why a WebSocket cannot connect", PATIENCE, async (t) => {
  const [closed] = await reservePorts(1);
  const proxy = createHttpServer((_, response) => response.writeHead(502).end());
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  t.after(() => proxy.close());
  const { port } = proxy.address() as AddressInfo;
  const { err } = await publish(t, `ws://127.0.0.1:${closed},ws://127.0.0.1:${port}`);
  match(err, new RegExp(`:${closed}: connect ECONNREFUSED.*:${port}: .* 502`));
});

test("a full server is named before TLS, and no other clear text is", PATIENCE, async (t) => {
  let refusal = FULL;
  const server = createServer((socket) => {
    const info = `INFO {"proto":1,"tls_required":true}\r\n`;
    socket
      .on("error", () => {})
      .resume()
      .end(`${info}-ERR '${refusal}'\r\n`);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const url = `tls://127.0.0.1:${(server.address() as AddressInfo).port}`;
  equal((await publish(t, url)).err, `frond: error: nats: ${FULL}\n`);
  refusal = "use nats:// instead";
  const { code, err } = await publish(t, url);
  equal(code, 1);
  equal(err.includes(refusal), false);
});
