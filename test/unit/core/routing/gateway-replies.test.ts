/** Requests from behind a hub's gateway: their replies lead back there, and whoever was asked may answer. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Link } from "../../../../src/core/index.ts";
import type { TestUser } from "../../../../src/testing/fixtures.ts";
import { PLACE, Rig } from "../rig.ts";

const REPLY = "_GR_.abcdef.ghijkl._INBOX.a";
const UP = [
  `INFO {"server_id":"H","client_id":1,"leafnode_urls":[],"info_on_connect":true,"headers":true} \r\n`,
  `INFO {"connect_info":true,"remote_account":"$G"} \r\nLS+ _GR_.>\r\n`,
].join("");

function asked(rig: Rig): Link {
  const link = rig.remote();
  rig.send(link, UP);
  return link;
}

test("a client answers a request that came through a gateway", () => {
  const rig = new Rig();
  const hub = asked(rig);
  const service = rig.client("SUB svc 1\r\n");
  rig.send(hub, `LMSG svc ${REPLY} 1\r\nq\r\n`);
  assert.ok(rig.textOf(service.id).endsWith(`MSG svc 1 ${REPLY} 1\r\nq\r\n`));
  rig.send(service, `PUB ${REPLY} 1\r\nr\r\nPUB ${REPLY} 1\r\ns\r\n`);
  assert.ok(rig.textOf(hub.id).endsWith(`LMSG ${REPLY} 1\r\nr\r\nLMSG ${REPLY} 1\r\ns\r\n`));
  assert.doesNotMatch(rig.textOf(service.id), /-ERR/);
});

test("responses return to a hub that announced no interest in them", () => {
  const rig = new Rig();
  const hub = asked(rig);
  const service = rig.client("SUB svc 1\r\n");
  rig.send(hub, `LS- _GR_.>\r\nLMSG svc ${REPLY} 1\r\nq\r\n`);
  rig.send(service, `PUB ${REPLY} 1\r\nr\r\n`);
  assert.ok(rig.textOf(hub.id).endsWith(`LMSG ${REPLY} 1\r\nr\r\n`));
});

test("publishing to a gateway reply subject requires a request from that gateway", () => {
  const rig = new Rig();
  const hub = asked(rig);
  const client = rig.client(`SUB svc 1\r\nPUB ${REPLY} 1\r\nr\r\n`);
  rig.send(hub, `LMSG svc ${REPLY} 1\r\nq\r\nLMSG svc _GR_.short 1\r\nq\r\n`);
  rig.send(client, `PUB ${REPLY}b 1\r\nr\r\nPUB _GR_.short 1\r\nr\r\nPUB $GR.a 1\r\nr\r\n`);
  assert.doesNotMatch(rig.textOf(hub.id), /LMSG/);
  assert.equal(rig.textOf(client.id).split("-ERR").length, 5);
});

test("the responder's permissions apply to the subject behind the prefix", () => {
  const rules = (allow: string[]): TestUser => ({
    account: "$G",
    permissions: {
      publish: { allow, deny: [] },
      subscribe: { allow: null, deny: [] },
      responses: null,
    },
  });
  const users = { may: rules(["_INBOX.>"]), not: rules(["ok", "_GR_.>"]) };
  const rig = new Rig({}, {}, users);
  const hub = asked(rig);
  const clients = ["may", "not"].map((user) => {
    const link = rig.engine.open("client", PLACE, rig.now);
    rig.send(link, `CONNECT {"user":"${user}","verbose":false}\r\nSUB svc 1\r\n`);
    return link;
  });
  rig.send(hub, `LMSG svc ${REPLY} 1\r\nq\r\n`);
  for (const link of clients) rig.send(link, `PUB ${REPLY} 1\r\nr\r\n`);
  assert.deepEqual(
    clients.map((link) => rig.textOf(link.id).includes("-ERR")),
    [false, true],
  );
  assert.equal(rig.textOf(hub.id).split("LMSG").length, 2);
});

test("JetStream's API stays in its domain behind a gateway's prefix too", () => {
  const rig = new Rig();
  const hub = asked(rig);
  const listener = rig.client("SUB > 1\r\n");
  const leaf = rig.engine.open("leaf", { ...PLACE, connectionType: "LEAFNODE" }, rig.now);
  rig.send(leaf, `CONNECT {"name":"low","cluster":"low","version":"2.15.3"}\r\n`);
  rig.send(
    leaf,
    "LMSG _GR_.abcdef.ghijkl.$JS.API.INFO 1\r\nx\r\nLMSG _GR_.abcdef.ghijkl.a 1\r\ny\r\n",
  );
  assert.match(rig.textOf(hub.id), /LMSG _GR_\.abcdef\.ghijkl\.a 1\r\ny/);
  assert.doesNotMatch(rig.textOf(hub.id), /API/);
  assert.match(rig.textOf(listener.id), /ghijkl\.a 1 1\r\ny/);
});
