/** Vitest with jsdom, whose `Uint8Array` is not Node's: a page's leaf node and a hub. `npx vitest run jsdom.test.mjs` */
// @vitest-environment jsdom
import { expect, onTestFinished, test, vi } from "vitest";
import { WebSocket } from "ws";
import { startServer } from "frond";
import { startLeaf } from "frond/browser";

// Under Vitest, no WebSocket of jsdom 31 opens, because it mixes two classes of `Event`.
vi.stubGlobal("WebSocket", WebSocket);

const timeout = 60_000;
const spool = { subjects: "notes.>", store: "memory" };
const LEAVES = {
  "a page's leaf node": (url) => startLeaf({ remotes: [{ url, spool }] }),
  "a server": (url) =>
    startServer({ leafnodes: { remotes: [{ url, spool, wsCompression: true }] } }),
};

test.for(Object.entries(LEAVES))(
  "%s sends bytes over a WebSocket",
  { timeout },
  async ([, start]) => {
    const websocket = { port: -1, noTls: true, compression: true };
    const hub = await startServer({ leafnodes: { port: -1 }, websocket });
    onTestFinished(() => hub.stop());
    const received = [];
    hub.subscribe("notes.new", (message) => void received.push(message.string()));
    const leaf = await start(hub.websocketUrl);
    onTestFinished(() => leaf.stop());

    const long = "c".repeat(500_000);
    for (const bytes of [Uint8Array.of(97), Buffer.from("b"), new TextEncoder().encode(long)])
      leaf.publish("notes.new", bytes);
    await leaf.drainSpools();
    await hub.flush();
    expect(received).toEqual(["a", "b", long]);
  },
);
