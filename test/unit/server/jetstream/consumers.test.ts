/** Consumers on a real server: who counts as a receiver, and a reader that falls behind. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { test } from "node:test";
import { testServer } from "../../../../src/testing/public.ts";
import { slowTest } from "../../../support/slow.ts";
import { Client } from "./client.ts";
import { until } from "../../../support/until.ts";

test("a wildcard subscriber does not start a push consumer, and sees later acks", async (t) => {
  const client = await Client.of(t, await testServer((done) => t.after(done), { jetstream: true }));
  await client.stream("S", { subjects: ["s"] });
  await client.fill("s", 1, 3);
  client.nc.subscribe("d.*");
  await client.consumer("S", "C", { deliver_subject: "d.x" });
  equal((await client.ok("CONSUMER.INFO.S.C"))["num_pending"], 3);

  const replies: string[] = [];
  for await (const { reply = "" } of client.nc.subscribe("d.x", { max: 3 })) replies.push(reply);
  client.nc.publish(replies[0] ?? "");
  const watcher = client.nc.subscribe("$JS.ACK.>", { max: 1 });
  client.nc.publish(replies[1] ?? "");
  for await (const { subject } of watcher) equal(subject, replies[1]);
  equal((await client.ok("CONSUMER.INFO.S.C"))["num_ack_pending"], 1);
});

slowTest("a client that stops reading is waited for and gets every message", async (t) => {
  const [count, size] = [400, 100_000];
  const options = { jetstream: true, maxPending: 4 * 2 ** 20 };
  const server = await testServer((done) => t.after(done), options);
  const client = await Client.of(t, server);
  await client.stream("S", { subjects: ["s"] });
  for (let i = 0; i < count; i++) await client.put("s", new Uint8Array(size));
  await client.consumer("S", "C", { ack_policy: "none" });

  const socket = connect(Number(new URL(server.clientUrl).port), "127.0.0.1");
  t.after(() => socket.destroy());
  await once(socket, "readable");
  socket.write('CONNECT {"verbose":false,"headers":true}\r\nSUB in 1\r\n');
  socket.write(`PUB $JS.API.CONSUMER.MSG.NEXT.S.C in 3\r\n${count}\r\n`);
  const left = async (): Promise<number> =>
    Number((await client.ok("CONSUMER.INFO.S.C"))["num_pending"]);
  await until("the first deliveries", async () => (await left()) < count);
  for (let i = 0; i < 200; i++) ok((await left()) > 0);

  let received = 0;
  socket.on("data", (chunk: Buffer) => (received += chunk.length)).resume();
  await until("every message", () => received > count * size);
  deepEqual([await left(), socket.destroyed], [0, false]);
});
