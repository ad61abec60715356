/** What a feature publishes for a user has a true identity, and passes that user's permissions. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { headers, type MsgHdrs } from "@nats-io/transport-node";
import { ByteWriter, latin1Bytes, S2Encoder, wallTime } from "../../../../src/core/index.ts";
import * as archive from "../../../../src/jetstream/migration/archive.ts";
import { MessageView } from "../../../../src/jetstream/store/index.ts";
import { bytes, Client as Device, field, packet, sized, userProperty } from "../mqtt/client.ts";
import { start } from "../peers.ts";
import { Inbox } from "../spool/site.ts";
import { Client } from "./client.ts";

const FORGED = '{"acc":"ADMIN","user":"root"}';
const SPELLINGS = ["Nats-Request-Info", "nats-request-info", "NATS-REQUEST-INFO"];
const LIMITED = { publish: { deny: ["s.locked"] }, subscribe: { deny: ["s.secret"] } };

function forged(): MsgHdrs {
  const block = headers();
  for (const name of SPELLINGS) block.append(name, FORGED);
  return block;
}

/** A backup with one message on the subject `S`. */
function forgedBackup(): Uint8Array {
  const lines = SPELLINGS.map((name) => `${name}: ${FORGED}\r\n`).join("");
  const header = latin1Bytes(`NATS/1.0\r\n${lines}\r\n`);
  const message = new MessageView().set(latin1Bytes("S"), header, latin1Bytes("x"));
  message.seq = 1;
  const out = new ByteWriter();
  archive.writeMagic(out);
  archive.writeTextEntry(out, "state.json", '{"messages":1,"first_seq":1,"last_seq":1}', 0);
  archive.writeEntry(out, message.setTime(wallTime(Date.now())));
  archive.writeEnd(out);
  const pieces: Uint8Array[] = [];
  new S2Encoder("s2_fast").encode([out.written()], pieces);
  return Buffer.concat(pieces);
}

async function accounts(t: TestContext) {
  const { server } = await start(t, {
    serverName: "one",
    jetstream: true,
    mqtt: { port: -1 },
    accounts: {
      A: {
        jetstream: true,
        users: [
          { user: "a", password: "pw" },
          { user: "limited", password: "pw", permissions: LIMITED },
        ],
        imports: [{ service: { account: "B", subject: "svc" }, share: true }],
      },
      B: { users: [{ user: "b", password: "pw" }], exports: [{ service: "svc" }] },
    },
  });
  const login = (user: string): Promise<Client> => Client.of(t, server, { user, pass: "pw" });
  const service = await Inbox.open((await login("b")).nc, "svc");
  /** The identity in the first request that the service gets. */
  const identity = async (): Promise<Record<string, unknown>> => {
    await service.bodies(1);
    const all = [...(service.messages[0]?.headers ?? [])];
    const values = all.flatMap(([name, found]) => (/request-info/i.test(name) ? found : []));
    assert.equal(values.length, 1);
    return JSON.parse(values[0] ?? "") as Record<string, unknown>;
  };
  return { server, login, a: await login("a"), identity };
}

const JETSTREAM = { acc: "A", server: "one", kind: "JetStream" };
const WAYS: Record<string, (a: Client) => unknown> = {
  "a push consumer": (a) => a.consumer("S", "C", { deliver_subject: "svc" }),
  "a pull consumer": async (a) => {
    await a.consumer("S", "C");
    a.nc.publish("$JS.API.CONSUMER.MSG.NEXT.S.C", "1", { reply: "svc" });
  },
  "a direct get": (a) => a.nc.publish("$JS.API.DIRECT.GET.S", '{"seq":1}', { reply: "svc" }),
  "a source that republishes": (a) =>
    a.stream("COPY", { sources: [{ name: "S" }], republish: { src: "S", dest: "svc" } }),
};

for (const [way, send] of Object.entries(WAYS)) {
  test(`${way} reaches an imported service as the account's JetStream`, async (t) => {
    const { a, identity } = await accounts(t);
    await a.stream("S", { allow_direct: true });
    await a.nc.request("S", "x", { headers: forged(), timeout: 120_000 });
    assert.equal((await a.get("S", 1)).header, "");
    await send(a);
    assert.deepEqual(await identity(), JETSTREAM);
  });

  test(`${way} replaces the forged identity in a restored backup`, async (t) => {
    const { a, identity } = await accounts(t);
    const config = { name: "S", storage: "file", allow_direct: true };
    const { deliver_subject: upload } = await a.ok("STREAM.RESTORE.S", { config, state: {} });
    await a.nc.request(upload as string, forgedBackup(), { timeout: 120_000 });
    assert.equal((await a.put(upload as string, "")).state.messages, 1);
    await send(a);
    assert.deepEqual(await identity(), JETSTREAM);
  });
}

test("an answer on an MQTT response topic has the identity of the requester", async (t) => {
  const { server, a, identity } = await accounts(t);
  a.nc.subscribe("question", { callback: (_, m) => void m.respond("x", { headers: forged() }) });
  await a.nc.flush();
  const device = await Device.connect(server, { v5: true, user: "limited" });
  device.send(packet(0x30, field("question") + sized(bytes(8) + field("svc"))));
  const { acc, user } = await identity();
  assert.deepEqual([acc, user], ["A", "limited"]);
});

test("a will has the identity of its closed connection", async (t) => {
  const { server, identity } = await accounts(t);
  const device = await Device.connect(server, { user: "a", will: { topic: "svc", payload: "x" } });
  device.send(packet(0));
  const { acc, user, client_type: type } = await identity();
  assert.deepEqual([acc, user, type], ["A", "a", "mqtt"]);
});

const SCHEDULES = { subjects: ["s.*"], allow_msg_schedules: true, allow_atomic: true };
const HOURLY = { "Nats-Schedule": "@every 1h", "Nats-Schedule-Target": "s.open" };
const LOCKED = { ...HOURLY, "Nats-Schedule-Target": "s.locked" };

test("a schedule needs the publisher's permissions for the subjects that it names", async (t) => {
  const { a, login } = await accounts(t);
  await a.stream("S", SCHEDULES);
  const limited = await login("limited");
  const batch = { "Nats-Batch-Id": "b", "Nats-Batch-Sequence": "1", "Nats-Batch-Commit": "1" };
  for (const [fields, error] of [
    [LOCKED, /target/],
    [{ ...LOCKED, ...batch }, /target/],
    [{ ...HOURLY, "Nats-Schedule-Source": "s.secret" }, /source/],
    [{ "Nats-Scheduler": "s.locked", "Nats-Schedule-Next": "purge" }, /scheduler/],
  ] as const) {
    assert.match(JSON.stringify((await limited.put("s.mine", "", fields)).error), error);
    assert.equal((await a.put("s.other", "", fields)).error, undefined);
  }
  const permitted = { ...HOURLY, "Nats-Schedule-Source": "s.locked" };
  assert.equal((await limited.put("s.mine", "", permitted)).error, undefined);
});

test("a schedule in a will needs the same permissions", async (t) => {
  const { server, a } = await accounts(t);
  await a.stream("S", SCHEDULES);
  const wills = await Inbox.open(a.nc, "s.*");
  for (const [i, fields] of [LOCKED, HOURLY].entries()) {
    const properties = Object.entries(fields)
      .map((pair) => userProperty(...pair))
      .join("");
    const will = { topic: `s/${i}`, payload: "", properties };
    (await Device.connect(server, { v5: true, user: "limited", will })).send(packet(0));
    await wills.bodies(i + 1);
    assert.equal((await a.state("S")).messages, i);
  }
});
