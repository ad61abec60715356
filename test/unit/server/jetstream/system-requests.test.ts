/** Only the system account can purge an account, however the request reaches the server. */
import { deepEqual, doesNotMatch } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { hpub, natsClient } from "../mqtt/client.ts";
import { dialPlain, start } from "../peers.ts";
import { Client } from "./client.ts";

const API = "$JS.API.>";
const PURGE = "$JS.API.ACCOUNT.PURGE.BANK";
const users = (user: string) => [{ user, password: "pw" }];
const importing = (account: string, subject: string, to: string) => [
  { service: { account, subject }, to },
];

async function startBank(t: TestContext) {
  const { server } = await start(t, {
    port: -1,
    jetstream: { domain: "hub" },
    leafnodes: { port: -1, compression: "off", authorization: { timeout: 120_000 } },
    authorization: { timeout: 120_000 },
    systemAccount: "SYS",
    accounts: {
      SYS: {
        users: users("sys"),
        exports: [{ service: "$JS.>" }],
        imports: [{ stream: { account: "WATCHED", subject: API } }],
      },
      BANK: { users: users("bank"), jetstream: true },
      SHOP: {
        users: users("shop"),
        imports: importing("SYS", "$JS.>", "sys.>"),
        exports: [{ service: "sys.>" }],
      },
      FAR: { users: users("far"), imports: importing("SHOP", "sys.>", "far.>") },
      WATCHED: { users: users("watched"), exports: [{ stream: API }] },
    },
  });
  const bank = await Client.of(t, server, { user: "bank", pass: "pw" });
  const admin = await Client.of(t, server, { user: "sys", pass: "pw" });
  await bank.stream("LEDGER");
  const streams = async (): Promise<unknown> => {
    // This request waits behind any purge that was accepted.
    await admin.ok("ACCOUNT.PURGE.NOBODY");
    return (await bank.ok("STREAM.NAMES"))["total"];
  };
  return { server, streams };
}

for (const [way, user, subject] of [
  ["a service import", "shop", "sys.API.ACCOUNT.PURGE.BANK"],
  ["an import of the domain's API", "shop", "sys.hub.API.ACCOUNT.PURGE.BANK"],
  ["a chain of imports", "far", "far.API.ACCOUNT.PURGE.BANK"],
  ["a stream import of the system account", "watched", PURGE],
] as const) {
  test(`another account cannot purge through ${way}`, async (t) => {
    const { server, streams } = await startBank(t);
    const forged = hpub(`${subject} box`, 'Nats-Request-Info: {"acc":"SYS"}', "");
    await natsClient(t, server, user)(`PUB ${subject} box 0\r\n\r\n${forged}`);
    deepEqual(await streams(), 1);
  });
}

test("a system account's leaf link can purge only for a requester of that account", async (t) => {
  const { server, streams } = await startBank(t);
  const leaf = dialPlain(t, Number(new URL(server.leafUrl).port));
  leaf.send('CONNECT {"user":"sys","pass":"pw","name":"leaf","headers":true}\r\n');
  const purgeAs = async (info: string): Promise<unknown> => {
    const request = hpub("$JS.hub.API.ACCOUNT.PURGE.BANK box", `Nats-Request-Info: ${info}`, "");
    leaf.received = "";
    leaf.send(`${request.replace("HPUB", "HMSG")}PING\r\n`);
    await leaf.until(/PONG\r\n/);
    return streams();
  };
  for (const info of ['{"acc":"SHOP"}', '{"ACC":"UNKNOWN"}', '{"acc":"SYS","svc":"SHOP"}', "{"])
    deepEqual(await purgeAs(info), 1, info);
  deepEqual(await purgeAs('{"acc":"SYS"}'), 0);
});

test("a server without JetStream forwards no system request of another account", async (t) => {
  const { server } = await start(t, {
    port: -1,
    authorization: { timeout: 120_000 },
    systemAccount: "SYS",
    accounts: { SYS: { users: users("sys") }, SHOP: { users: users("shop"), jetstream: true } },
  });
  const [watcher, shop] = [natsClient(t, server, "sys"), natsClient(t, server, "shop")];
  await watcher(`SUB ${API} 1\r\n`);
  const refused = [
    "ACCOUNT.PURGE.BANK",
    "META.LEADER.STEPDOWN",
    "META.RESCUE",
    "SERVER.REMOVE",
    "SERVER.EVACUATE",
  ];
  const allowed = ["STREAM.PURGE.OWN", "ACCOUNT.STREAM.MOVE.SHOP.OWN"];
  const requests = [...refused, ...allowed].map((name) => `PUB $JS.API.${name} box 0\r\n\r\n`);
  doesNotMatch(await shop(requests.join("")), /-ERR/);
  deepEqual((await watcher()).match(/(?<=MSG \$JS\.API\.)\S+/g), allowed);
});
