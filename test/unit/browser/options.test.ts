/** The options of `startLeaf`, which has its own reader beside the option tables. */
import { deepEqual, doesNotMatch, equal, ok, rejects } from "node:assert/strict";
import { test } from "node:test";
import { ConfigError, type LeafOptions, startLeaf } from "../../../src/browser/index.ts";
import { LeafNode } from "../../../src/browser/leaf-node.ts";
import { BrowserRemoteReader } from "../../../src/browser/remote-reader.ts";
import { optionsFromObject } from "../../../src/config/index.ts";

const url = "wss://hub.example:8443/nats";

test("a remote means the same as in Node, apart from the documented defaults", () => {
  const spool = { subjects: "a.>" };
  const inputs = [
    { url, spool },
    { url, spool, urgent: "a.b", linger: "2 min", maxBandwidth: "64kbit/s", maxPending: "1MB" },
    { urls: [url, "wss://[::1]:1"], allowExports: ["a.>"], denyImports: "b", maxLag: "2s", spool },
    {
      url,
      reconnectMax: 5,
      firstInfoTimeout: "3s",
      linger: 0,
      spool: {
        ...spool,
        maxAge: "1h",
        sync: "5s",
        noInterest: 9,
        confirm: "stream",
        latest: spool.subjects,
        discard: "new",
      },
    },
  ] as const;
  for (const input of inputs) {
    const differences = { compression: "off" };
    const remote = {
      ...input,
      ...differences,
      spool: { ...input.spool, dir: "spool", maxBytes: 2 ** 26 },
    };
    const { options } = optionsFromObject({ leafnodes: { remotes: [remote] } });
    deepEqual(new BrowserRemoteReader().remote(input), {
      ...options.leafnodes.remotes[0],
      secrets: {},
    });
  }
});

test("a URL without a port has the port of its scheme", () => {
  const { urls } = new BrowserRemoteReader().remote({ urls: ["ws://a", "WSS://b/x"] });
  deepEqual(
    urls.map(({ port }) => port),
    [80, 443],
  );
});

test("an invalid option is named, and its value is not repeated", async () => {
  const cases: [unknown, string][] = [
    [7, "options: expected an object"],
    [{ remote: [] }, 'remote: frond/browser has no such option (did you mean "remotes"?)'],
    [{ remotes: [{ url, fleet: true }] }, "remotes[0].fleet: frond/browser does not support fleet"],
    [{ remotes: [{}] }, "remotes[0].url: a remote needs a URL"],
    [
      { remotes: [{ url: "nats://u:SECRET@hub" }] },
      "remotes[0].url: expected a ws:// or wss:// URL",
    ],
    [{ remotes: [{ url, password: "SECRET" }] }, "remotes[0].user: user and password are needed"],
    [{ remotes: [{ url, nkey: "SECRET" }] }, "remotes[0].nkey: expected a user seed"],
    [
      { remotes: [{ url, credentials: "./SECRET.creds" }] },
      "remotes[0].credentials: expected the text",
    ],
    [{ remotes: [{ url, spool: {} }] }, "remotes[0].spool.subjects: a spool needs subjects"],
    [
      { remotes: [{ url, denyExports: ">", spool: { subjects: "a" } }] },
      "remotes[0].spool: spool subject",
    ],
    [
      { remotes: [{ url, spool: { subjects: "a", prefix: "t.{{name()}}" } }] },
      "serverName: the spool prefix needs a name",
    ],
    [{ remotes: [{ url }, { url }] }, "remotes: two remotes have the same"],
  ];
  for (const [options, start] of cases) {
    await rejects(startLeaf(options as LeafOptions), (error) => {
      ok(error instanceof ConfigError);
      equal(error.message.slice(0, start.length), start);
      doesNotMatch(error.message, /SECRET/);
      return true;
    });
  }
});

test("the types and the reader both refuse keepDelivered", async () => {
  // @ts-expect-error A page keeps no delivered messages.
  const leaf = startLeaf({ remotes: [{ url, spool: { subjects: "a", keepDelivered: "1d" } }] });
  await rejects(leaf, /spool\.keepDelivered: frond\/browser has no such option/);
});

test("without IndexedDB, a persistent spool is refused and one in memory works", async () => {
  const remote = { url, disabled: true };
  await rejects(startLeaf({ remotes: [{ ...remote, spool: { subjects: "a" } }] }), {
    code: "STORE_FAILED",
    message: /store: "memory"/,
  });
  const leaf = await startLeaf({
    remotes: [{ ...remote, spool: { subjects: "a", store: "memory" } }],
  });
  leaf.publish("a", "kept");
  await leaf.flush();
  equal(leaf.spools[0]?.msgs, 1);
  await leaf.stop();
});

test("a page waits 10 s for a hub's first INFO, unless the remote sets a timeout", () => {
  equal(new BrowserRemoteReader().remote({ url }).firstInfoTimeout, null);
  equal(new LeafNode({}).platform.firstInfoTimeout, 10_000);
});

test("subscriptions have a memory limit", () => {
  const { engine } = new LeafNode({});
  equal(engine.limits.subscriptions.limit, 256 * 1024 * 1024);
});
