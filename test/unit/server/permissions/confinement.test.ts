/** `frond.confine` keeps a login from using the reply subjects and the server name of another. */
import { deepEqual, equal, match } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { frondSettings } from "../../../../src/config/index.ts";
import { Key } from "../../auth/fixtures.ts";
import { userToken } from "../../auth/tokens.ts";
import { bytes, Client, field, packet, sized } from "../mqtt/client.ts";
import { Operator } from "../operators.ts";
import { dialPlain, dialWebSocket, logged, type Peer, start, until } from "../peers.ts";

const LOCAL = { host: "127.0.0.1", port: -1 };
const serverMetadata = { "frond.confine": "t.*.>" };

async function hub(t: TestContext, subscribe: object = { allow: ["_INBOX.a.>", "own"] }) {
  const users = [
    { user: "a", password: "pw", permissions: { subscribe } },
    { user: "b", password: "pw" },
  ];
  const ports = { ...LOCAL, leafnodes: LOCAL, mqtt: LOCAL, websocket: { ...LOCAL, noTls: true } };
  const { server, log } = await start(t, { ...ports, serverMetadata, authorization: { users } });
  const { clientPort, leafPort, websocketPort } = server.inner.listeners.bound;
  const open = async (port: string, user = "a"): Promise<Peer> => {
    const path = port.includes("leaf") ? "leafnode" : "";
    const peer = port.includes("WebSocket")
      ? dialWebSocket(t, `ws://127.0.0.1:${websocketPort}/${path}`)
      : dialPlain(t, path === "" ? clientPort : leafPort);
    const login = {
      user,
      pass: "pw",
      verbose: false,
      headers: true,
      name: "pump",
      remote_account: "$G",
    };
    await exchange(peer, `CONNECT ${JSON.stringify(login)}\r\n`);
    return peer;
  };
  const backend = await open("client", "b");
  await exchange(backend, "SUB t.> 1\r\n");
  const removed = (): number =>
    [...server.inner.engine.limits.reached].find(({ bound }) => bound === "frond.confine")?.times ??
    0;
  return { server, log, open, backend, removed };
}

/** Returns what has arrived since the last exchange. */
async function exchange(peer: Peer, text = ""): Promise<string> {
  peer.send(`${text}PING\r\n`);
  await peer.until(/PONG\r\n/);
  const { received } = peer;
  peer.received = "";
  return received.replaceAll(/P[IO]NG\r\n/g, "");
}

for (const port of ["client", "WebSocket", "leaf", "leaf WebSocket"]) {
  test(`each foreign reply subject is removed and counted on a ${port} port, until a reload`, async (t) => {
    const { server, log, open, backend, removed } = await hub(t);
    const peer = await open(port);
    const [plain, headed] = port.includes("leaf") ? ["LMSG", "HMSG"] : ["PUB", "HPUB"];
    const large = `100000\r\n${"x".repeat(100_000)}\r\n`;
    const forms = [
      [plain, "MSG", "1\r\nx\r\n"],
      [headed, "HMSG", "12 13\r\nNATS/1.0\r\n\r\nx\r\n"],
      [plain, "MSG", large],
    ];
    const [own, foreign] = [
      ["_INBOX.a.1", "own"],
      ["t.b.level", "_INBOX.ab.1", "_INBOX.a", "$JS.ACK.S.b.1.1.1.1.0@t.b.x"],
    ];
    for (const [verb, delivery, rest] of forms) {
      for (const reply of [...own, ...foreign]) {
        await exchange(peer, `${verb} t.a.x ${reply} ${rest}`.repeat(5));
        const kept = own.includes(reply) ? `${reply} ` : "";
        equal(await exchange(backend), `${delivery} t.a.x 1 ${kept}${rest}`.repeat(5));
      }
    }
    equal(removed(), 5 * forms.length * foreign.length);
    await logged(log, /Removed the reply subject "t.b.level"/);
    await server.update({ serverMetadata: { "frond.confine": "off" } });
    await exchange(peer, `${plain} t.a.x t.b.level 0\r\n\r\n`);
    equal(await exchange(backend), "MSG t.a.x 1 t.b.level 0\r\n\r\n");
  });
}

test("a deny entry removes a reply subject, also within an inbox and for a queue group", async (t) => {
  const { open, backend } = await hub(t, { deny: ["_INBOX.b.>"] });
  await exchange(backend, "SUB q workers 2\r\n");
  const lines = ["a", "b"].map((name) => `LMSG q + _INBOX.${name}.1 workers 0\r\n\r\n`);
  await exchange(await open("leaf"), lines.join(""));
  equal(await exchange(backend), "MSG q 2 _INBOX.a.1 0\r\n\r\nMSG q 2 0\r\n\r\n");
});

test("a leaf node keeps the reply subjects of its own service imports", async (t) => {
  const { open, backend } = await hub(t);
  const lines = ["aaaaaa", "bbbbbb"].map((block) => `LMSG t.a.x _R_.${block}.123456 0\r\n\r\n`);
  await exchange(await open("leaf"), `LS+ _R_.aaaaaa.>\r\n${lines.join("")}`);
  equal(await exchange(backend), "MSG t.a.x 1 _R_.aaaaaa.123456 0\r\n\r\nMSG t.a.x 1 0\r\n\r\n");
});

test("a leaf node's delivery keeps its reply subject, unless that reaches another consumer", async (t) => {
  const { open, backend, removed } = await hub(t, { allow: ["$JS.ACK.LOG.a.*.*.*.*.*"] });
  const [device, neighbour] = [await open("leaf"), await open("leaf", "b")];
  await exchange(device, "LS+ $JS.ACK.LOG.a.*.*.*.*.*\r\n");
  await exchange(
    neighbour,
    "LS+ >\r\nLS+ $JS.ACK.LOG.b.*.*.*.*.*\r\nLS+ $JS.ACK.d.h.LOG.b.*.*.*.*.>\r\n",
  );
  await exchange(backend, "SUB copy 2\r\nSUB $JS.ACK.> 3\r\n");
  const deliver = async (subject: string, reply: string): Promise<string> => {
    await exchange(device, `LMSG ${subject} ${reply} 0\r\n\r\n`);
    return (await exchange(backend)).trim();
  };
  for (const ack of ["$JS.ACK.LOG.a.1.1.1.1.0", "$JS.ACK.d.h.LOG.a.1.1.1.1.0"])
    equal(await deliver("copy", `${ack}@log.x`), `MSG log.x 2 ${ack} 0`);
  equal(removed(), 0);
  for (const reply of [
    "$JS.ACK.LOG.b.1.1.1.1.0",
    "$JS.ACK.LOG.b.1.1.1.1.0@log.x",
    "$JS.ACK.d.h.LOG.b.1.1.1.1.0@log.x",
    "$JS.ACK.d.h.LOG.b.1.1.1@x.1.1",
  ])
    equal(await deliver("copy", reply), "MSG copy 2 0");
  equal(await deliver("$JS.ACK.S.a", "$JS.ACK.LOG.a.1.1.1.1.0@t.b.x"), "MSG $JS.ACK.S.a 3 0");
  // A gateway would remove this prefix, and deliver the message on the device's subject.
  await exchange(backend, "SUB _GR_.> 4\r\n");
  const prefixed = "_GR_.aaaaaa.bbbbbb.t.a.x";
  equal(await deliver(prefixed, "$JS.ACK.LOG.a.1.1.1.1.0@t.b.x"), `MSG ${prefixed} 4 0`);
});

test("a foreign response topic is removed from an MQTT message and from a will", async (t) => {
  const { server, removed } = await hub(t);
  const [own, foreign] = [bytes(8) + field("own"), bytes(8) + field("t/b/level")];
  const service = await Client.connect(server, { user: "b", v5: true });
  await service.subscribe("t/#", 0);
  const will = { topic: "t/a/will", payload: "", properties: foreign };
  const device = await Client.connect(server, { user: "a", v5: true, will });
  for (const topic of [own, foreign])
    await device.process(packet(0x30, field("t/a/x") + sized(topic)));
  device.drop();
  for (const expected of [own, "", ""]) equal((await service.message()).properties, expected);
  equal(removed(), 2);
});

test("a leaf link replaces only the link of its own login", async (t) => {
  const { open, log } = await hub(t);
  const [copy, old] = [await open("leaf", "b"), await open("leaf")];
  await open("leaf");
  await until("the replacement", () => old.closed);
  match(old.received, /Duplicate Remote LeafNode Connection/);
  await exchange(copy);
  await logged(log, /"user:a" and "user:b" both use the server_name "pump"/);
});

test("a device with a new key replaces the link of its old key", async (t) => {
  const operator = new Operator();
  const account = operator.account();
  const { server } = await operator.start(t, { leafnodes: LOCAL, serverMetadata });
  const open = async (name: string): Promise<Peer> => {
    const [key, peer] = [new Key("user"), dialPlain(t, server.inner.leafPort)];
    await peer.until(/INFO .*\r\n/);
    const [jwt, sig] = [
      userToken(account, key.public, {}, { name }),
      key.sign(String(peer.info["nonce"])),
    ];
    await exchange(
      peer,
      `CONNECT ${JSON.stringify({ jwt, sig, name: "pump", remote_account: "$G" })}\r\n`,
    );
    return peer;
  };
  const [copy, old] = [await open("other"), await open("pump")];
  await open("pump");
  await old.until(/Duplicate Remote LeafNode Connection/);
  equal((await exchange(copy)).includes("-ERR"), false);
});

test("the setting takes only subjects that name one owner", () => {
  const read = (text: string) =>
    frondSettings({ serverMetadata: { "frond.confine": text } }).confine;
  deepEqual(read(" t.*.>,  a.b.*\r\n t.*.>"), ["t.*.>", "a.b.*"]);
  for (const text of ["", "OFF", "true", "t.>", "t.*.*", "t..*", "t.*.> t.a.*"])
    deepEqual(read(text), []);
});
