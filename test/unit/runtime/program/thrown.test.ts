/** Whatever a function of the program throws or rejects with, the server goes on. */
import { test } from "node:test";
import { startServer } from "../../../../src/server/index.ts";
import { dialPlain, logged, start } from "../../server/peers.ts";

const VALUES: Readonly<Record<string, unknown>> = {
  "an object without a prototype": Object.create(null),
  "JSON that hides toString": JSON.parse('{"toString":1}'),
  "an error whose message is no text": Object.assign(new Error(), { message: Object.create(null) }),
};

for (const [what, value] of Object.entries(VALUES)) {
  test(`authenticate throws ${what}`, async (t) => {
    const { server, log } = await start(t, { authenticate: () => Promise.reject(value) });
    const peer = dialPlain(t, server.inner.clientPort);
    peer.send('CONNECT {"user":"u"}\r\n');
    await peer.until(/Authorization Violation/);
    await logged(log, /authenticate: a value without a text/);
  });

  test(`the log function rejects with ${what}`, async (t) => {
    let fails = false;
    const log = (): unknown => (fails ? Promise.reject(value) : null);
    const server = await startServer({ debug: true, log });
    t.after(() => server.stop());
    fails = true;
    const peer = dialPlain(t, server.inner.clientPort);
    peer.send("PING\r\n");
    await peer.until(/PONG/);
  });
}
