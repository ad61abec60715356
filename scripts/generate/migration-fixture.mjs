/**
 * Records test/unit/jetstream/migration/nats-server.json.gz: a store directory and a backup written by
 * nats-server, and what its API said about them. Usage: `node scripts/generate/migration-fixture.mjs NATS-SERVER`.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import { connect, headers } from "@nats-io/transport-node";

const dir = mkdtempSync(join(tmpdir(), "frond-fixture-"));
const flags = ["-js", "-sd", dir, "-a", "127.0.0.1", "-p", "-1"];
const server = spawn(process.argv[2] ?? "nats-server", flags);
process.on("exit", () => server.kill());
let log = "";
server.stderr.on("data", (text) => (log += text));
while (!log.includes("Server is ready")) await sleep(20);
const nc = await connect({ servers: /client connections on (\S+)/.exec(log)?.[1] ?? "" });

/** @type {(subject: string, body?: object) => Promise<any>} */
const api = async (subject, body) =>
  (await nc.request(`$JS.API.${subject}`, body ? JSON.stringify(body) : "")).json();
/** @type {(name: string, config: object) => Promise<unknown>} */
const create = (name, config) => api(`STREAM.CREATE.${name}`, { name, ...config });

// The small max_bytes makes the blocks small, so that the older ones are compressed.
await create("LOG", { subjects: ["log.*"], compression: "s2", max_bytes: 100_000 });
await create("KEYS", { subjects: ["key.*"], max_msgs_per_subject: 1 });
await create("EMPTIED", { subjects: ["emptied"] });
await create("COPY", { sources: [{ name: "EMPTIED" }] });
for (let i = 1; i <= 70; i++) {
  const block = headers();
  block.set("Nats-Msg-Id", `id${i}`);
  await nc.request(
    `log.${i % 3}`,
    `line ${i} `.repeat(2 * i) + "x".repeat(i),
    i % 2 ? { headers: block, timeout: 5000 } : undefined,
  );
  if (i <= 20) await nc.request(`key.${i === 2 ? "once" : i % 3}`, `value ${i}`);
  if (i <= 5) await nc.request("emptied", "soon gone");
}
for (const seq of [1, 30, 70]) await api("STREAM.MSG.DELETE.LOG", { seq, no_erase: seq === 1 });
while ((await api("STREAM.INFO.COPY")).state.messages < 5) await sleep(20);
for (const name of ["EMPTIED", "COPY"]) await api(`STREAM.PURGE.${name}`);
const config = { durable_name: "READER", ack_policy: "explicit", ack_wait: 1e18 };
await api("CONSUMER.CREATE.LOG.READER", { stream_name: "LOG", config });
for (const ack of ["+ACK", "+ACK", "", "+ACK", "-NAK", ""]) {
  const { reply = "" } = await nc.request("$JS.API.CONSUMER.MSG.NEXT.LOG.READER", "1", {
    noMux: true,
    timeout: 5000,
  });
  if (ack !== "") await nc.request(reply, ack);
}

/** @type {Record<string, object>} */
const streams = {};
for (const name of ["LOG", "KEYS", "EMPTIED", "COPY"]) {
  const { config: streamConfig, created, state } = await api(`STREAM.INFO.${name}`);
  const messages = [];
  for (let seq = state.first_seq; seq <= state.last_seq; seq++) {
    messages.push((await api(`STREAM.MSG.GET.${name}`, { seq })).message ?? null);
  }
  const { consumers } = await api(`CONSUMER.LIST.${name}`);
  streams[name] = { config: streamConfig, created, state, messages, consumers };
}
const chunks = [];
const inbox = nc.subscribe("backup");
await api("STREAM.SNAPSHOT.LOG", { deliver_subject: "backup" });
for await (const { data } of inbox) {
  if (data.length === 0) break;
  chunks.push(data);
}
await nc.close();
server.kill("SIGINT");
await once(server, "exit");

const root = join(dir, "jetstream");
const paths = readdirSync(root, { recursive: true, encoding: "utf8" });
const files = paths
  .filter((path) => statSync(join(root, path)).isFile())
  .map((path) => [path, readFileSync(join(root, path), "base64")]);
const fixture = {
  files: Object.fromEntries(files),
  backup: Buffer.concat(chunks).toString("base64"),
  streams,
};
const target = new URL("../../test/unit/jetstream/migration/nats-server.json.gz", import.meta.url);
writeFileSync(target, gzipSync(JSON.stringify(fixture)));
rmSync(dir, { recursive: true });
