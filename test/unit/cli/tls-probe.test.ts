/** Why a server does not answer: a slow machine asks that also of one that is not there. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { test } from "node:test";
import { tlsRefusal } from "../../../src/cli/frond/client/tls-probe.ts";

test("only a server that was reached is said to send no INFO", async (t) => {
  assert.equal(await tlsRefusal(new URL("nats://127.0.0.1:1"), undefined, 180_000), undefined);
  const server = createServer((socket) => socket.end());
  t.after(() => server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = new URL(`nats://127.0.0.1:${(server.address() as AddressInfo).port}`);
  assert.match((await tlsRefusal(url, undefined, 180_000)) ?? "", /^no INFO/);
});
