/** The consumers of many sessions share subscriptions, and still answer on all their subjects. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { accountHash } from "../../../../src/core/index.ts";
import { Client, start } from "./client.ts";
import { PATIENT } from "../../../support/until.ts";

test("a session among many adds three subscriptions, and its consumer stays reachable", async (t) => {
  const server = await start(t, { mqtt: true });
  const count = (): number => server.inner.engine.accounts.get("$G")?.sublist.count ?? 0;
  const crowd = Array.from({ length: 130 }, async () =>
    (await Client.connect(server)).subscribe("other", 1),
  );
  await Promise.all(crowd);
  const before = count();
  const login = { id: "last", resume: true };
  const first = await Client.connect(server, login);
  await first.subscribe("t", 1);
  assert.equal(count() - before, 3);

  // Only a reset of the consumer repeats the message before `ack_wait`.
  await first.publish("t", "x", 1);
  await first.message();
  assert.equal((await (await Client.connect(server, login)).message()).dup, true);

  const last = JSON.stringify({ last_by_subj: "$MQTT.sess.>" });
  const stored = await server.request("$JS.API.STREAM.MSG.GET.$MQTT_sess", last, PATIENT);
  const { consumer } = JSON.parse(atob(stored.json<{ message: { data: string } }>().message.data));
  await server.request(
    `$JS.ACK._.${accountHash("$G")}.$MQTT_msgs.${consumer}.1.1.1.0.0`,
    "",
    PATIENT,
  );
  const info = await server.request(`$JS.API.CONSUMER.INFO.$MQTT_msgs.${consumer}`, "", PATIENT);
  assert.equal(info.json<{ num_ack_pending: number }>().num_ack_pending, 0);
  await assert.rejects(server.request("$JS.API.CONSUMER.MSG.NEXT.$MQTT_msgs.none", ""), {
    code: "NO_RESPONDERS",
  });
});
