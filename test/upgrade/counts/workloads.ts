/** Ordinary uses of a server, with options that 0.5.0 has too, or 0.6.0 for a generated fleet. Each ends when its receiver has everything. */
import { equal } from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { TLSSocket } from "node:tls";
import { jetstream } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import type { NatsConnection } from "@nats-io/transport-node";
import { Key } from "../../unit/auth/fixtures.ts";
import { accountToken, operatorToken } from "../../unit/auth/tokens.ts";
import { bytes, field, packet, u16 } from "../../unit/server/mqtt/client.ts";
import { PATIENT, until } from "../../support/until.ts";
import { makeCertificates } from "../../unit/transports/certificates.ts";
import type { Site, Workload } from "./site.ts";

const SUBACK = 9;
/** With 800 B each, they exceed the 64 MiB from which a stream keeps its checkpoint current. */
const INDEXED_MESSAGES = 100_000;
const SUBJECT = "telemetry.leaf.level";
const SPOOL = 'subjects: "telemetry.>", confirm: stream';

const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1);
const reading = (n: number): string => JSON.stringify({ n, level: ((n * 7919) % 1000) / 10 });
const broker = ({ ports }: Site): string => `mqtt { listen: "127.0.0.1:${ports.mqtt}" }`;

async function api(
  nc: NatsConnection,
  subject: string,
  body = {},
): Promise<{ state?: { messages: number } }> {
  const message = await nc.request(`$JS.API.${subject}`, JSON.stringify(body), PATIENT);
  equal(message.json<{ error?: object }>().error, undefined);
  return message.json();
}

const addConsumer = (nc: NatsConnection, name: string) =>
  api(nc, `CONSUMER.CREATE.S.${name}`, {
    stream_name: "S",
    config: { durable_name: name, ack_policy: "explicit" },
  });

const stored = (nc: NatsConnection, count: number) =>
  until(
    `${count} readings`,
    async () => (await api(nc, "STREAM.INFO.S")).state?.messages === count,
  );

/** Starts a hub with the stream `S`, and returns a client of it. */
async function startHub(site: Site, more = "", tls = ""): Promise<NatsConnection> {
  const leafnodes = `listen: "127.0.0.1:${site.ports.leafnodes}", no_advertise: true, compression: s2_fast`;
  await site.start("hub", `jetstream { domain: hub }, leafnodes { ${leafnodes}\n${tls} }\n${more}`);
  const nc = await site.connect("hub");
  await api(nc, "STREAM.CREATE.S", { name: "S", subjects: ["telemetry.>"], allow_batched: true });
  return nc;
}

async function startLeaf(site: Site, remote = ""): Promise<NatsConnection> {
  const url = `url: "nats://127.0.0.1:${site.ports.line}", compression: s2_fast`;
  await site.start("leaf", `leafnodes { remotes: [{ ${url}\n${remote} }] }`);
  return site.connect("leaf");
}

/** Answers one dial like a hub, with the certificate of another name. Returns its port. */
async function startWrongHub(certFile: string, keyFile: string): Promise<number> {
  const [cert, key] = [readFileSync(certFile), readFileSync(keyFile)];
  const server = createServer((socket) => {
    const info = { server_id: "WRONG", tls_required: true, client_id: 1, leafnode_urls: [] };
    socket.write(`INFO ${JSON.stringify(info)}\r\n`);
    new TLSSocket(socket, { isServer: true, cert, key }).on("error", () => {}).resume();
    server.close();
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return (server.address() as AddressInfo).port;
}

/** The number of messages at a generated hub. Its monitoring needs no login, and causes no sync. */
async function readingsAt({ ports }: Site): Promise<number> {
  const response = await fetch(`http://127.0.0.1:${ports.monitor}/jsz?streams=1`);
  const { account_details: accounts } = (await response.json()) as {
    account_details: { stream_detail?: { name: string; state: { messages: number } }[] }[];
  };
  const streams = accounts.flatMap((account) => account.stream_detail ?? []);
  return streams.find(({ name }) => name === "READINGS")?.state.messages ?? 0;
}

/** A leaf collects readings while it is offline, and then delivers them. */
const backlog =
  (count: number, remote: string, setUp = ""): Workload =>
  async (site) => {
    const [office, sensor] = [await startHub(site), await startLeaf(site, remote)];
    if (setUp !== "") await site.frond(setUp);
    for (const n of upTo(count)) sensor.publish(SUBJECT, reading(n));
    await sensor.flush();
    await site.openLine();
    // A subscriber would change how the spool sends.
    await until(
      "a reading",
      async () => (await api(office, "STREAM.INFO.S")).state?.messages !== 0,
    );
    site.delivered();
    await stored(office, count);
  };

export const WORKLOADS: Readonly<Record<string, Workload>> = {
  async "a stream, a restart and a reader"(site) {
    const writer = jetstream(await startHub(site), PATIENT);
    for (const n of upTo(500)) await writer.publish(SUBJECT, reading(n));
    await site.stop("hub");
    const nc = await startHub(site);
    await addConsumer(nc, "reader");
    const consumer = await jetstream(nc, PATIENT).consumers.get("S", "reader");
    for (const n of upTo(500)) {
      const message = await consumer.next();
      equal(message?.string(), reading(n));
      await message?.ackAck(PATIENT);
    }
  },

  async "50 durable consumers"(site) {
    const nc = await startHub(site);
    await site.beginCounting();
    for (const n of upTo(50)) await addConsumer(nc, `reader-${n}`);
  },

  async "100 lists of a bucket's keys"(site) {
    const bucket = await new Kvm(jetstream(await startHub(site), PATIENT)).create("settings");
    await bucket.put("limit", "1");
    await site.beginCounting();
    const keys: string[] = [];
    for (let i = 0; i < 100; i++) for await (const key of await bucket.keys()) keys.push(key);
    equal(keys.length, 100);
  },

  async "100 MQTT SUBSCRIBE packets"(site) {
    await startHub(site, broker(site));
    const client = await site.mqtt("panel");
    await site.beginCounting();
    client.send(
      upTo(100)
        .map((n) => packet(0x82, u16(n) + field(`lamp/${n}`) + bytes(1)))
        .join(""),
    );
    for (const n of upTo(100)) equal(await client.next(SUBACK), u16(n) + bytes(1));
  },

  async "200 retained MQTT messages at QoS 1"(site) {
    await startHub(site, broker(site));
    const [sensor, panel] = [await site.mqtt("sensor"), await site.mqtt("panel")];
    await panel.subscribe("tank/#", 1);
    await site.beginCounting();
    for (const n of upTo(200)) {
      await sensor.publish("tank/level", reading(n), 1, true);
      equal((await panel.acknowledged()).payload, reading(n));
    }
  },

  async "101 preloaded accounts"(site) {
    const operator = new Key("operator");
    const accounts = upTo(101).map(() => new Key("account").public);
    const preload = accounts.map((key) => `${key}: ${accountToken(operator, key)}`).join("\n");
    const trust = `operator: ${operatorToken(operator)}, system_account: ${accounts[0]}`;
    await site.start(
      "hub",
      `${trust}\nresolver { type: full, dir: jwt }\nresolver_preload {\n${preload}\n}`,
    );
  },

  async "200 requests across a leaf link"(site) {
    const [office, device] = [await startHub(site), await startLeaf(site)];
    office.subscribe("echo", { callback: (_, message) => void message.respond(message.data) });
    await office.flush();
    await site.openLine();
    await until("an answer", () => device.request("echo", "", PATIENT).catch(() => null));
    site.delivered();
    await Promise.all(upTo(200).map((n) => device.request("echo", reading(n), PATIENT)));
  },

  async "slow readings with sync: always"(site) {
    const office = await startHub(site);
    await site.openLine();
    const sensor = await startLeaf(site, `spool { ${SPOOL}, sync: always }`);
    for (const n of upTo(12)) {
      if (n === 3) await site.beginCounting();
      sensor.publish(SUBJECT, reading(n));
      await stored(office, n);
      await sleep(3000);
    }
  },

  "a backlog of 2,000 readings": backlog(2000, `spool { ${SPOOL} }`),

  "a device's backlog with times and batches": backlog(
    2000,
    `fleet { name: leaf }, linger: 1s, spool { ${SPOOL}, timestamp: json, batch: true }`,
    "fleet init leaf",
  ),

  async "a generated hub with 20 devices"(site) {
    const publish = await site.startFleet(upTo(20).map((n) => `pump-${n}`));
    // Each round takes a second. The count starts after 8 s, because the hub syncs new consumers about 5 s late.
    for (const n of upTo(23)) {
      if (n === 9) await site.beginCounting();
      await publish();
    }
    await until("the readings", async () => (await readingsAt(site)) === 23 * 20);
  },

  async "20 deletions from an indexed stream"(site) {
    const writer = await startHub(site);
    for (const n of upTo(INDEXED_MESSAGES)) {
      // Erasing a subject's only message must also erase the subject from the index.
      writer.publish(`telemetry.key.${n}`, reading(n).padEnd(800));
      if (n % 5000 === 0) await stored(writer, n);
    }
    await site.stop("hub");
    const nc = await startHub(site);
    await site.beginCounting();
    for (const n of upTo(20)) {
      await api(nc, "STREAM.MSG.DELETE.S", { seq: n * 1000 });
      // A stream does its upkeep once a second.
      await sleep(1100);
    }
    await stored(nc, INDEXED_MESSAGES - 20);
  },

  async "a failed TLS dial"(site) {
    const { ca, serverCert, serverKey, otherCert, otherKey } = makeCertificates();
    const tls = `tls { cert_file: "${serverCert}", key_file: "${serverKey}", timeout: 60 }`;
    const office = await startHub(site, "", tls);
    await site.openLine(await startWrongHub(otherCert, otherKey));
    const sensor = await startLeaf(
      site,
      `tls { ca_file: "${ca}", timeout: 60 }, spool { ${SPOOL} }`,
    );
    sensor.publish(SUBJECT, reading(1));
    await stored(office, 1);
    site.delivered();
  },

  async "20 waiting commands for a device"(site) {
    const [office, device] = [await startHub(site), await startLeaf(site, "fleet { name: leaf }")];
    await site.frond("fleet init leaf");
    const commands = device.subscribe("commands.leaf.>", { callback: () => site.delivered() });
    await device.flush();
    await site.beginCounting();
    for (const n of upTo(20)) await office.request("commands.leaf.valve", String(n), PATIENT);
    await site.openLine();
    await until("the commands", () => commands.getReceived() === 20);
  },
};
