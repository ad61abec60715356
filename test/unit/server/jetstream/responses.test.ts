/** Who receives the responses of a stream on a real server. */
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { testServer } from "../../../../src/testing/public.ts";
import { Client } from "./client.ts";

test("a new subscriber to one reply subject of a busy inbox receives its response", async (t) => {
  const client = await Client.of(t, await testServer((done) => t.after(done), { jetstream: true }));
  const { nc } = client;
  await client.stream("S", { subjects: ["s"] });
  const received: string[] = [];
  const inbox = nc.subscribe("in.*", { callback: (_, { subject }) => void received.push(subject) });
  const replies = Array.from({ length: 600 }, (_, i) => `in.${i}`);
  const publish = (from: number, to: number): Promise<unknown> => {
    for (const reply of replies.slice(from, to)) nc.publish("s", "", { reply });
    return client.put("s", "");
  };
  await publish(0, 300);
  const single = nc.subscribe("in.599");
  await publish(300, 600);
  deepEqual(received, replies);
  equal(single.getReceived(), 1);
  equal(inbox.getReceived(), replies.length);
});
