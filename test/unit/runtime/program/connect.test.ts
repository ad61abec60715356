/** How a connection of `server.connect()` is refused, and how it ends. */
import { deepEqual, equal, rejects } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { type Server, startServer, type StartOptions } from "../../../../src/server/index.ts";

async function start(t: TestContext, options: StartOptions = {}): Promise<Server> {
  const server = await startServer({ port: null, ...options });
  t.after(() => server.stop());
  return server;
}

const REFUSED = { name: "AuthorizationError", message: "Authorization Violation" };

test("a refused connection names the cause", async (t) => {
  const byToken = await start(t, { authorization: { token: "right" } });
  await rejects(byToken.connect({ token: "wrong" }), REFUSED);
  await rejects((await start(t, { authenticate: () => false })).connect(), REFUSED);
  const full = await start(t, { maxConnections: 1 });
  await full.connect();
  await rejects(full.connect(), { message: "maximum connections exceeded" });
});

test("a client gets the messages that the server wrote before it stopped", async (t) => {
  const server = await start(t);
  const client = await server.connect();
  const got: string[] = [];
  client.subscribe("last", { callback: (_, message) => void got.push(message.string()) });
  await client.flush();
  for (const word of ["a", "b", "c"]) server.publish("last", word);
  await server.stop();
  await client.closed();
  deepEqual(got, ["a", "b", "c"]);
});

test("a close finishes while the client has unread messages", async (t) => {
  const server = await start(t);
  const client = await server.connect();
  client.subscribe("bulk", { callback: () => void client.close() });
  await client.flush();
  for (let i = 0; i < 8; i++) server.publish("bulk", new Uint8Array(512 * 1024));
  equal(await client.closed(), undefined);
});

test("a client whose reader has failed still hears of the server's close", async (t) => {
  const server = await start(t);
  const client = await server.connect();
  const failed = Promise.withResolvers<void>();
  // The client logs the exception that ends its reader.
  t.mock.method(console, "log", () => failed.resolve());
  const { parser } = Reflect.get(client, "protocol") as { parser: { parse(): void } };
  t.mock.method(parser, "parse", () => {
    throw new Error("broken");
  });
  client.flush().catch(() => {});
  await failed.promise;
  await server.stop();
  await client.closed();
  equal(client.isClosed(), true);
});
