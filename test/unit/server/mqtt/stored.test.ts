/** MQTT's stored state: the fixtures of format version 1, a stop, and a kill of the process. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { consumersOf, filtersOf, parseRecord } from "../../../../src/mqtt/store/session-record.ts";
import { slowTest } from "../../../support/slow.ts";
import { dialPlain } from "../peers.ts";
import { start, bytes, Client, connectPacket, PUBCOMP, PUBREL, u16 } from "./client.ts";
import { moduleUrl, repoUrl } from "../../../support/root.ts";

const RECORD = readFileSync(repoUrl("test/unit/server/mqtt/session-v1.json"), "utf8");
/** The subject of the session `pump`. */
const SUBJECT = "$MQTT.sess.0b203c464bb32a27e8621a5c";
const HELD = "NATS/1.0\r\nVersion:1\r\nSubject:cmd.a\r\nRetain:0\r\nStored:Nats-Msg-Id:abc\r\n\r\n";

async function withRecord(t: TestContext, record: string) {
  const server = await start(t, { mqtt: { port: -1 } });
  await Client.connect(server);
  const peer = dialPlain(t, server.inner.clientPort);
  peer.send(
    `CONNECT {"verbose":false,"headers":true}\r\nSUB done 1\r\n` +
      `PUB ${SUBJECT} ${record.length}\r\n${record}\r\n` +
      `HPUB ${SUBJECT}.5 done ${HELD.length} ${HELD.length + 4}\r\n${HELD}held\r\n`,
  );
  await peer.until(/"seq":2/);
  return server;
}

function folder(t: TestContext): string {
  const path = mkdtempSync(join(tmpdir(), "frond-mqtt-"));
  t.after(() => rmSync(path, { recursive: true, force: true }));
  return path;
}

test("a filter of format version 1 may name its group's consumers", () => {
  const shared = `{"filter":"$share/crew/jobs/#","options":1,"id":0,"since":0,"consumers":["share_a1","other.>","share_B2"]}`;
  const { filters } = parseRecord(Buffer.from(RECORD.replace("}]", `},${shared}]`)));
  assert.deepEqual(filters.map(consumersOf), [[], ["share_a1", "share_B2"]]);
});

test("a session and a held message of format version 1 are restored", async (t) => {
  const client = await Client.connect(await withRecord(t, RECORD), {
    id: "pump",
    v5: true,
    resume: true,
  });
  assert.deepEqual([client.isPresent, await client.next(PUBREL)], [true, u16(9)]);
  client.ack(PUBREL, 5);
  const { topic, payload, properties } = await client.message();
  assert.deepEqual([topic, payload, properties], ["cmd/a", "held", bytes(0x0b, 3)]);
});

test("a record of format version 1 may have backlogs and ended filters", async (t) => {
  const filter = { options: 0, id: 0, since: 0, backlogs: [[0, 5, 6, 1]] };
  const record = {
    ...JSON.parse(RECORD),
    filters: [{ ...filter, filter: "lowered" }],
    ended: [{ ...filter, filter: "removed", at: 0 }],
  };
  const text = JSON.stringify(record);
  assert.deepEqual(filtersOf(parseRecord(Buffer.from(text))), [...record.ended, ...record.filters]);
  const login = { id: "pump", v5: true, resume: true };
  const client = await Client.connect(await withRecord(t, text), login);
  const codes = [await client.unsubscribe("lowered"), await client.unsubscribe("removed")];
  assert.deepEqual(
    codes.map((body) => body.charCodeAt(3)),
    [0, 0x11],
  );
});

test("a session record with the consumers of a shared subscription is restored", async (t) => {
  const shared = { filter: "$share/g/jobs", options: 1, id: 0, since: 0 };
  const filters = [{ ...shared, consumers: ["share_GONE", "not a name", 7] }];
  const server = await withRecord(t, JSON.stringify({ ...JSON.parse(RECORD), filters }));
  const client = await Client.connect(server, { id: "pump", resume: true });
  await client.publish("jobs", "job", 1);
  assert.equal((await client.message()).payload, "job");
});

test("a session record of a later version is refused, not replaced", async (t) => {
  const client = Client.open(await withRecord(t, '{"version":2}'), true);
  client.send(connectPacket({ id: "pump", v5: true }));
  assert.equal((await client.next(2)).charCodeAt(1), 0x88);
});

test("a stop stores the wills of connected clients", async (t) => {
  const options = { mqtt: { port: -1 }, jetstream: { storeDir: folder(t) } };
  const before = await start(t, options);
  await (await Client.connect(before, { id: "s", resume: true })).subscribe("will", 1);
  await Client.connect(before, { will: { topic: "will", payload: "bye", qos: 1 } });
  await before.stop();
  const after = await start(t, options);
  const client = await Client.connect(after, { id: "s", resume: true });
  assert.equal((await client.message()).payload, "bye");
  await after.stop();
});

slowTest("acknowledged messages survive kill -9", async (t) => {
  const options = { mqtt: { port: -1 }, jetstream: { storeDir: folder(t) } };
  const entry = moduleUrl("src/server/index").href;
  const program = `const { startServer } = await import(${JSON.stringify(entry)});
    console.log((await startServer(${JSON.stringify(options)})).mqttUrl);`;
  const child = spawn(process.execPath, ["--input-type=module", "-e", program], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  t.after(() => child.kill("SIGKILL"));
  const { port } = new URL(String((await once(child.stdout, "data"))[0]).trim());
  const client = new Client();
  const socket = connect(Number(port), "127.0.0.1").on("data", (chunk: Buffer) =>
    client.take(chunk),
  );
  socket.on("error", () => {});
  client.send = (text) => void socket.write(text, "latin1");
  await client.logIn({ id: "s", resume: true });
  await client.subscribe("t", 1);
  await client.publish("t", "held", 2);
  await client.publish("cleared", "x", 1, true);
  await client.publish("cleared", "", 1, true);
  const texts = Array.from({ length: 200 }, (_, i) => String(i));
  await Promise.all(texts.map((text) => client.publish("t", text, 1, true)));
  child.kill("SIGKILL");
  await once(child, "exit");
  const server = await start(t, options);
  const back = await Client.connect(server, { id: "s", resume: true });
  back.ack(PUBREL, 1);
  await back.next(PUBCOMP);
  const got: string[] = [];
  while (got.length <= texts.length) got.push((await back.message()).payload);
  assert.deepEqual(got, [...texts, "held"]);
  await back.subscribe("+");
  assert.deepEqual(await back.payloads(), ["199"]);
  await server.stop();
});
