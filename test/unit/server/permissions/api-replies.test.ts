/** Without any setting, a leaf link cannot make a service call an API by naming it as a reply subject. */
import { deepEqual, equal, match } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { utf8ToLatin1 } from "../../../../src/core/index.ts";
import type { Server } from "../../../../src/server/index.ts";
import { dialPlain, logged, type Peer, start } from "../peers.ts";

const users = [
  { user: "pump", permissions: { publish: { allow: ["ask", "$JS.hub.API.INFO"] } } },
  { user: "wary", permissions: { publish: { deny: ["$JS.hub.API.>"] } } },
  { user: "free" },
];
const PURGE = "$JS.hub.API.STREAM.PURGE.T";
const GATEWAY = "_GR_.aaaaaa.bbbbbb.";

async function exchange(peer: Peer, text: string): Promise<string> {
  peer.send(`${text}PING\r\n`);
  const received = await peer.until(/PONG\r\n/);
  peer.received = "";
  return received;
}

const removedAt = ({ inner }: Server): number =>
  [...inner.engine.limits.reached].find(({ bound }) => bound === "api_reply")?.times ?? 0;

async function hub(t: TestContext, user: string) {
  const { server, log } = await start(t, { leafnodes: { port: -1 }, authorization: { users } });
  const { clientPort, leafPort } = server.inner.listeners.bound;
  const [backend, leaf] = [dialPlain(t, clientPort), dialPlain(t, leafPort)];
  await exchange(backend, 'CONNECT {"user":"free","verbose":false}\r\nSUB ask 1\r\n');
  await exchange(leaf, `CONNECT {"user":"${user}","name":"device"}\r\n`);
  /** The reply subject with which the backend gets each request, or "". */
  async function delivered(replies: readonly string[]): Promise<string[]> {
    await exchange(leaf, replies.map((reply) => `LMSG ask ${reply} 0\r\n\r\n`).join(""));
    const lines = (await exchange(backend, "")).matchAll(/^MSG ask 1 (?:(\S+) )?0\r/gm);
    return [...lines].map(([, reply = ""]) => reply);
  }
  return { server, log, delivered };
}

test("each API call is removed, counted and logged, and its message is delivered", async (t) => {
  const { server, log, delivered } = await hub(t, "pump");
  const calls = [
    PURGE,
    PURGE,
    "$JS.API.STREAM.DELETE.T",
    "$JS.hub.API.$KV.B.key",
    "$SYS.REQ.SERVER.PING",
    GATEWAY + PURGE,
    `$GR.aaaa.${PURGE}`,
  ];
  deepEqual(
    await delivered(calls),
    calls.map(() => ""),
  );
  equal(removedAt(server), calls.length);
  await logged(log, /Removed the reply subject "\$JS\.hub\.API\.STREAM\.PURGE\.T"/);
});

test("inboxes, a consumer's reply subjects and permitted calls stay", async (t) => {
  const { server, delivered } = await hub(t, "pump");
  const replies = [
    "_INBOX.a",
    "any.name",
    "$own.inbox",
    `${GATEWAY}_INBOX.a`,
    "$JS.ACK.API.c.1.1.1.1.0",
    "$JS.FC.API.c.abcd",
    "$JS.hub.API.INFO",
  ];
  deepEqual(await delivered(replies), replies);
  equal(removedAt(server), 0);
});

test("a deny list counts too, and a login without permissions keeps every reply subject", async (t) => {
  deepEqual(await (await hub(t, "wary")).delivered([PURGE, `$GR.aaaa.${PURGE}`]), ["", ""]);
  deepEqual(await (await hub(t, "free")).delivered([PURGE]), [PURGE]);
});

for (const [rule, call, denyImports] of [
  ["its deny_imports keep", "$SYS.REQ.SERVER.PING", ["$SYS.REQ.>"]],
  ["the border of its JetStream keeps", "$JS.API.STREAM.PURGE.T", []],
] as const)
  test(`a leaf node removes a call that ${rule} from the hub`, async (t) => {
    const { server: centre } = await start(t, { leafnodes: { port: -1 } });
    const remotes = [{ url: centre.leafUrl ?? "", denyImports }];
    const { server } = await start(t, { leafnodes: { remotes } });
    const service = dialPlain(t, server.inner.clientPort);
    await exchange(service, 'CONNECT {"verbose":false}\r\nSUB ask 1\r\n');
    await centre.ready({ interest: "ask" });
    // A server refuses such a reply subject from its clients.
    const { engine } = centre.inner;
    const ask = {
      subject: utf8ToLatin1("ask"),
      reply: utf8ToLatin1(call),
      payload: new Uint8Array(),
    };
    const rest = { account: engine.account("$G"), header: null, source: null, queues: null };
    centre.inner.drive(() => engine.publish({ ...ask, ...rest }, engine.now));
    match(await service.until(/MSG ask .*\r\n/), /MSG ask 1 0\r\n/);
    equal(removedAt(server), 1);
  });
