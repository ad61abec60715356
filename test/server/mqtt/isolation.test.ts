/** MQTT's copies, headers and wills give nobody a way around permissions. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { Server } from "../../../src/server/index.ts";
import { dialPlain, until } from "../peers.ts";
import { Client, PUBCOMP, PUBREL, start } from "./client.ts";

const MQTT = { mqtt: { port: -1 } };
const HUB = { ...MQTT, jetstream: { domain: "hub" }, leafnodes: { port: -1 } };
const ADMIN = { user: "admin" };
const DENY = { deny: ["t.secret.>", "spBv1//0.>"] };

const withUser = (permissions: object) => ({
  authorization: {
    users: [
      { user: "admin", password: "pw" },
      { user: "limited", password: "pw", permissions },
    ],
  },
});

/** Returns a function that sends NATS operations, and resolves to all that has been received. */
function natsClient(t: TestContext, server: Server, user = "limited") {
  const peer = dialPlain(t, server.inner.clientPort);
  peer.send(`CONNECT {"verbose":false,"headers":true,"user":"${user}","pass":"pw"}\r\n`);
  let pings = 0;
  return async (operations = ""): Promise<string> => {
    peer.send(`${operations}PING\r\n`);
    pings++;
    await until("PONG", () => peer.received.split("PONG\r\n").length > pings);
    return peer.received;
  };
}

test("a subscribe denial covers every subject on which MQTT repeats a message", async (t) => {
  const server = await start(t, { ...MQTT, ...withUser({ subscribe: DENY }) });
  const send = natsClient(t, server);
  const subjects = [">", "$MQTT.msgs.t.secret.>", "$MQTT.rmsgs.>", "$MQTT.sub.>", "$MQTT.sess.>"];
  await send(subjects.map((subject, sid) => `SUB ${subject} ${sid}\r\n`).join(""));
  const admin = await Client.connect(server, { ...ADMIN, id: "a", resume: true });
  await admin.subscribe("t/#", 1);
  await admin.publish("t/secret/x", "SECRET", 2, true);
  admin.ack(PUBREL, 1);
  await admin.next(PUBCOMP);
  await admin.publish("spBv1.0/g/NBIRTH/n", "SECRET", 1);
  await admin.publish("t/open", "open", 1);
  for (const payload of ["SECRET", "open"]) assert.equal((await admin.message()).payload, payload);
  assert.match(await send(), /\$MQTT\.msgs\.t\.open/);
  assert.doesNotMatch(await send(), /SECRET|MSG \$MQTT\.JSA/);
});

test("a publish denial covers the copies of a subject and the broker's state", async (t) => {
  const server = await start(t, { ...MQTT, ...withUser({ publish: DENY }) });
  const admin = await Client.connect(server, ADMIN);
  await admin.subscribe("t/#", 1);
  const send = natsClient(t, server);
  for (const rest of ["msgs.t.secret.x", "rmsgs.t.secret.x", "sess.key.1", "JSA.a.R.1"])
    assert.ok((await send(`PUB $MQTT.${rest} 1\r\ns\r\n`)).includes(`Publish to "$MQTT.${rest}"`));
  await send("PUB $MQTT.msgs.t.open 4\r\nopen\r\n");
  assert.equal((await admin.message()).payload, "open");
});

test("a spool sends no copy of a subject that the hub denies", async (t) => {
  const hub = await start(t, { ...HUB, ...withUser({ publish: DENY }) });
  const admin = await Client.connect(hub, ADMIN);
  await admin.subscribe("t/#", 1);
  const url = hub.leafUrl.replace("//", "//limited:pw@");
  const remotes = [{ url, spool: { subjects: ["t.>"], store: "memory" as const } }];
  const leaf = await start(t, { ...MQTT, jetstream: { domain: "leaf" }, leafnodes: { remotes } });
  const device = await Client.connect(leaf);
  await device.publish("t/secret/x", "SECRET", 1, true);
  await device.publish("t/open", "open", 1, true);
  assert.equal((await admin.message()).payload, "open");
  await admin.subscribe("t/secret/#");
  assert.deepEqual(await admin.drain(), []);
});

test("a hub drops the denied copies of a leaf that sends them, and keeps the link", async (t) => {
  const hub = await start(t, { ...HUB, ...withUser({ publish: DENY }) });
  const admin = await Client.connect(hub, ADMIN);
  await admin.subscribe("t/#", 1);
  const leaf = dialPlain(t, Number(new URL(hub.leafUrl).port));
  leaf.send('CONNECT {"name":"leaf","user":"limited","pass":"pw"}\r\n');
  await leaf.until(/LS\+/);
  leaf.send("LMSG $MQTT.msgs.t.secret.x 1\r\ns\r\nLMSG $MQTT.msgs.t.open 4\r\nopen\r\n");
  assert.equal((await admin.message()).payload, "open");
});
