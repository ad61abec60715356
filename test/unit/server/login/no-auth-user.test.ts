import { test } from "node:test";
import { dialPlain, start } from "../peers.ts";

test("a client that is let in without CONNECT gets no answer to one", async (t) => {
  const { server } = await start(t, {
    port: -1,
    authorization: { users: [{ user: "any", password: "any" }] },
    noAuthUser: "any",
  });
  const peer = dialPlain(t, server.inner.clientPort);
  peer.send("PING\r\nSUB a 1\r\n");
  await peer.until(/^INFO [^\n]*\nPONG\r\n(INFO [^\n]*\n)?\+OK\r\n(PING\r\n)?$/);
});
