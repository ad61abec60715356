/** A deleted account keeps no internal subscription, and a restored one gets them back. */
import { equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { Key } from "../../auth/fixtures.ts";
import { token } from "../../auth/tokens.ts";
import { until } from "../../../support/until.ts";
import { Client, natsClient, start as startMqtt } from "../mqtt/client.ts";
import { Operator, outcome, push, request, seconds, user } from "../operators.ts";
import { start } from "../peers.ts";

test("an operator's deletion removes them, also across a reload", async (t) => {
  const [operator, account] = [new Operator(), new Key("account")];
  const { server } = await operator.startFull(t, undefined, { jetstream: true });
  const admin = await user(t, server, operator.system);
  const count = (): number => server.inner.engine.account(account.public).subscriptionCount;
  await push(admin, operator.token(account, {}, { iat: seconds() - 30 }));
  const client = await user(t, server, account);
  const before = count();
  ok(before > 0);

  const proof = token(
    operator.key,
    operator.key.public,
    { accounts: [account.public] },
    { iat: seconds() - 20 },
  );
  equal(outcome(await request(admin, "$SYS.REQ.CLAIMS.DELETE", proof)), "deleted 1 accounts");
  await client.end();
  equal(count(), 0);
  await server.update({ debug: false });
  equal(count(), 0);

  await push(admin, operator.token(account));
  const restored = await user(t, server, account);
  equal(count(), before);
  match(await request(restored, "$JS.API.INFO"), /account_info_response/);
  match(await request(restored, "$SYS.REQ.USER.INFO"), new RegExp(account.public));
});

test("a reload without the account removes them, with the one for its service's replies", async (t) => {
  const users = [{ user: "a", password: "pw" }];
  const common = { port: -1, jetstream: true, authorization: { timeout: 120_000 } };
  const imports = [{ service: { account: "B", subject: "ask" } }];
  const both = {
    ...common,
    accounts: { A: { users, imports }, B: { exports: [{ service: "ask" }] } },
  };
  const { server } = await start(t, both);
  const count = (): number => server.inner.engine.account("B").subscriptionCount;
  const before = count();
  await natsClient(t, server, "a")("PUB ask box 0\r\n\r\n");
  equal(count(), before + 1);
  await server.reload({ ...common, accounts: { A: { users } } });
  equal(count(), 0);
  await server.reload(both);
  equal(count(), before);
});

test("the MQTT broker ends its own, and serves the account again when it returns", async (t) => {
  const [A, B] = ["a", "b"].map((name) => ({
    jetstream: true,
    users: [{ user: name, password: "pw" }],
  }));
  ok(A && B);
  const options = { mqtt: { port: -1 }, accounts: { A, B } };
  const server = await startMqtt(t, options);
  const count = (): number => server.inner.engine.account("B").subscriptionCount;
  const client = await Client.connect(server, { user: "b" });
  await client.publish("t", "old", 1);
  const before = count();
  await server.reload({ ...options, accounts: { A } });
  await until("no subscription", () => count() === 0);
  await server.reload(options);
  await (await Client.connect(server, { user: "b" })).publish("t", "new", 1, true);
  equal(count(), before);
});
