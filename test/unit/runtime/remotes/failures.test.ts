/** A program learns of each failed attempt, with a stable code and the sentence of `frond links`. */
import { deepEqual, doesNotMatch, equal, match } from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { test, type TestContext } from "node:test";
import { type LinkFailedEvent, type Server, startServer } from "../../../../src/server/index.ts";

async function start(t: TestContext, options: Parameters<typeof startServer>[0]) {
  const server = await startServer(options);
  t.after(() => server.stop());
  return server;
}

async function nextFailure(server: Server, act: () => unknown): Promise<LinkFailedEvent> {
  const events = server.events({ failures: true });
  await act();
  for await (const event of events) if (event.type === "link.failed") return event;
  throw new Error("the server stopped");
}

test("a refused login is an event only for the readers that ask for failures", async (t) => {
  const authorization = { user: "a", password: "right", timeout: 60_000 };
  const hub = await start(t, { leafnodes: { port: -1, authorization } });
  const leaf = await start(t, {});
  const plain = leaf.events();
  const url = hub.leafUrl.replace("//", "//a:wrong@");
  const { error, remoteId, wasUp } = await nextFailure(leaf, () => leaf.remotes.add({ url }));
  const text = "the hub rejected the credentials";
  deepEqual(
    [error, wasUp],
    [{ code: "authentication", text, detail: "Authorization Violation" }, false],
  );
  deepEqual(leaf.remotes.get(remoteId)?.health?.error, error);
  leaf.remotes.rotate(remoteId, { user: "a", password: "right" });
  equal((await plain.next()).value.type, "link.up");

  const lost = await nextFailure(leaf, () => hub.stop());
  deepEqual([lost.error.code, lost.error.text, lost.wasUp], ["lost", "connection lost", true]);
});

const WEB_SERVERS: Record<string, (socket: Socket) => void> = {
  "waits for a request": () => {},
  "closes an idle connection": (socket) => socket.end(),
  "answers with an error": (socket) => socket.end("HTTP/1.1 408 Request Timeout\r\n\r\n"),
};

for (const [name, serve] of Object.entries(WEB_SERVERS)) {
  test(`a remote that dials an HTTP port which ${name} gets the remedy`, async (t) => {
    const web = createServer((socket) => serve(socket.on("error", () => {}).resume()));
    await once(web.listen(0, "127.0.0.1"), "listening");
    t.after(() => web.close());
    const warnings: string[] = [];
    const leaf = await start(t, { log: (level, text) => level === "warn" && warnings.push(text) });
    const url = `nats://127.0.0.1:${(web.address() as AddressInfo).port}`;
    const { error } = await nextFailure(leaf, () => leaf.remotes.add({ url }));
    match(error.text, /HTTP port, dial the hub's leaf node port/);
    match(leaf.remotes.list()[0]?.health?.text ?? "", /HTTP port/);
    equal(warnings.filter((text) => text.includes("HTTP port")).length, 1);
  });
}

for (const port of ["leafUrl", "clientUrl"] as const)
  test(`a tls:// remote at the ${port} of a hub without TLS gets the remedy`, async (t) => {
    const hub = await start(t, { host: "127.0.0.1", port: -1, leafnodes: { port: -1 } });
    const leaf = await start(t, {});
    const url = `tls://127.0.0.1:${new URL(hub[port]).port}`;
    const { error } = await nextFailure(leaf, () => leaf.remotes.add({ url }));
    match(error.text, /does not offer TLS.*add tls to the hub's leafnodes block.*use nats:/);
  });

test("a hub that offers TLS and then closes is not said to lack it", async (t) => {
  const hub = createServer((socket) =>
    socket
      .on("error", () => {})
      .once("data", () => socket.end())
      .write('INFO {"tls_required":true}\r\n'),
  );
  await once(hub.listen(0, "127.0.0.1"), "listening");
  t.after(() => hub.close());
  const leaf = await start(t, {});
  const url = `tls://127.0.0.1:${(hub.address() as AddressInfo).port}`;
  const { error } = await nextFailure(leaf, () => leaf.remotes.add({ url }));
  doesNotMatch(error.text, /does not offer TLS/);
});
