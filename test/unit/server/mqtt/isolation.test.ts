/** MQTT's copies, headers and wills give nobody a way around permissions. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { dialPlain } from "../peers.ts";
import { Client, hpub, natsClient, PUBCOMP, PUBREL, start, withDelayedWill } from "./client.ts";
import { RepeatedCopies } from "../../../../src/mqtt/linked-stores/repeated-copies.ts";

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

test("a subject with a wildcard is not retained, nor served from an existing store", async (t) => {
  // The budget leaves no room to cache a large message, so it would be read back by its subject.
  const users = withUser({ publish: ["t.*"], subscribe: ["t.*"] });
  const server = await start(t, { ...MQTT, ...users, maxFeatureMemory: 100_000 });
  const admin = await Client.connect(server, ADMIN);
  const large = "x".repeat(60_000);
  const send = natsClient(t, server, "admin");
  await send("SUB $MQTT.rmsgs.> 1\r\n");
  await natsClient(
    t,
    server,
  )(hpub("t.>", "Nmqtt-Retain:1", large) + hpub("t.*", "Nmqtt-Retain:1", ""));
  assert.doesNotMatch(await send(), /rmsgs/);
  await send(hpub("$MQTT.rmsgs.t.>", "Nmqtt-RFlags:1", large));
  await admin.publish("t/secret/x", "SECRET", 1, true);
  await admin.publish("t/open", "open", 1, true);
  const client = await Client.connect(server, { user: "limited" });
  await client.subscribe("t/+");
  assert.equal((await client.message()).payload, "open");
  assert.deepEqual(await client.drain(), []);
});

test("the broker's internal headers are removed from the messages of NATS clients", async (t) => {
  const server = await start(t, MQTT);
  await Client.connect(server);
  const send = natsClient(t, server);
  await send("SUB > 1\r\n");
  const names = [
    "Nmqtt-Origin",
    "nmqtt-from",
    "NMQTT-RSource",
    "Nmqtt-ROrigin",
    "A:b\nNmqtt-Proof",
  ];
  const lines = `${names.map((name) => `${name}:FORGED\r\n`).join("")}Own:kept`;
  await send(hpub("t", lines, "x") + hpub("$MQTT.msgs.u", lines, "x"));
  await send(hpub("v", `Nmqtt-QoS:1\r\nNmqtt-Retain:1\r\n${lines}`, "x"));
  for (const subject of ["t", "msgs.u", "v", "MQTT.msgs.v", "rmsgs.v"])
    assert.match(await send(), new RegExp(`${subject} 1 .*\r\n(.+\r\n)*Own:kept`));
  assert.doesNotMatch(await send(), /FORGED/);
});

test("a forged or repeated copy does not pass deny_imports, also if the hub does not remove its origin", async (t) => {
  const hub = await start(t, { jetstream: HUB.jetstream, leafnodes: HUB.leafnodes });
  const leafnodes = { remotes: [{ url: hub.leafUrl, denyImports: ["t.local"] }] };
  const options = { serverName: "site", mqtt: { port: -1, jsDomain: "hub" }, leafnodes };
  const earlier = await start(t, options);
  await (await Client.connect(earlier)).publish("t/local", "before the restart", 1, true);
  await earlier.stop();
  const device = await Client.connect(await start(t, options));
  await device.subscribe("t/+", 1);
  assert.equal((await device.acknowledged()).payload, "before the restart");
  const send = natsClient(t, hub);
  await send("SUB $MQTT.msgs.> 1\r\n");
  await device.publish("t/local", "own", 1);
  const [lines = ""] = /Nmqtt-Pub[^]*Nmqtt-Proof.*/.exec(await send()) ?? [];
  assert.match(lines, /Nmqtt-Origin/);
  for (const stream of ["rmsgs", "msgs"])
    for (const payload of ["FORGED", "own"])
      await send(hpub(`$MQTT.${stream}.t.local`, lines, payload));
  await send(hpub("$MQTT.msgs.t.open", "Nmqtt-Pub:1", "end"));
  for (const payload of ["own", "end"])
    assert.equal((await device.acknowledged()).payload, payload);
  await device.subscribe("t/local");
  assert.doesNotMatch((await device.payloads()).join(), /FORGED|own/);
});

test("an evicted copy can be read again, but not stored again", () => {
  const copies = new RepeatedCopies();
  const isRepeat = (second: number, seq: number) => copies.isRepeat(second * 1e6, seq, 5000);
  for (let pass = 0; pass < 2; pass++)
    for (let n = 1; n <= 10_000; n++) assert.equal(isRepeat(n, n), false);
  assert.deepEqual([isRepeat(1, 10_001), isRepeat(9999, 10_002)], [true, true]);
});

test("a delayed will needs the rights that its user has when it is due", async (t) => {
  const user = (name: string, permissions = {}) => ({ user: name, password: "pw", permissions });
  const names = ["removed", "evicted", "restricted", "kept"];
  const users = ["admin", ...names].map((name) => user(name));
  const server = await start(t, { ...MQTT, authorization: { users } });
  const admin = await Client.connect(server, ADMIN);
  await admin.subscribe("will");
  for (const name of names) {
    const client = await Client.connect(server, { ...withDelayedWill(name), user: name });
    if (name !== "evicted") client.drop();
  }
  const left = [user("admin"), user("kept"), user("restricted", { publish: ["other"] })];
  await server.update({ authorization: { users: left } });
  // A clean start ends the session, and so the delay.
  for (const id of names) await Client.connect(server, { ...ADMIN, id });
  assert.equal((await admin.message()).payload, "kept");
});

test("a delayed will is dropped when its token has been replaced", async (t) => {
  const server = await start(t, { ...MQTT, authorization: { token: "old" } });
  const login = (password: string) => ({ user: "any", password });
  (await Client.connect(server, { ...withDelayedWill("old"), ...login("old") })).drop();
  await server.update({ authorization: { token: "new" } });
  (await Client.connect(server, { ...withDelayedWill("new"), ...login("new") })).drop();
  const watcher = await Client.connect(server, login("new"));
  await watcher.subscribe("will");
  for (const id of ["old", "new"]) await Client.connect(server, { ...login("new"), id });
  assert.equal((await watcher.message()).payload, "new");
});
