/** JetStream in `/jsz`, `/varz`, `/healthz` and the system account's services. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { start } from "../peers.ts";
import { Client, monitor } from "./client.ts";
import { PATIENT } from "../../../support/until.ts";

async function hosting(t: TestContext) {
  const users = (user: string) => ({ users: [{ user, password: "p" }] });
  const { server } = await start(t, {
    serverName: "one",
    httpPort: -1,
    jetstream: { domain: "d", maxMemoryStore: 5000, syncInterval: "always" },
    systemAccount: "SYS",
    accounts: {
      B: { ...users("b"), jetstream: { maxMemory: 700 } },
      A: { ...users("a"), jetstream: true },
      PLAIN: users("plain"),
      SYS: users("sys"),
    },
  });
  const client = await Client.of(t, server, { user: "a", pass: "p" });
  await client.stream("S", { storage: "memory", max_bytes: 1000 });
  await client.consumer("S", "C");
  await client.put("S", "123");
  return server;
}

test("/jsz counts, selects and pages", async (t) => {
  const server = await hosting(t);
  const jsz = async (query: string) => (await monitor(server, `/jsz?${query}`)).json;
  const all = await jsz("");
  const { memory, reserved_memory, accounts, streams, consumers, messages, bytes } = all;
  assert.deepEqual(
    [memory, reserved_memory, accounts, streams, consumers, messages, bytes],
    [20, 1000, 2, 1, 1, 1, 20],
  );
  assert.equal(all.account_details, undefined);
  const names = async (query: string) =>
    (await jsz(query)).account_details?.map(({ name }: { name: string }) => name);
  assert.deepEqual(await names("accounts=1"), ["A", "B"]);
  assert.deepEqual(await names("accounts=1&offset=1&limit=1"), ["B"]);
  assert.deepEqual(await names("acc=B"), ["B"]);
  assert.equal(await names("acc=nobody&streams=1"), undefined);

  const [brief] = (await jsz("consumers=1")).account_details[0].stream_detail;
  assert.deepEqual(
    [brief.config, brief.consumer_detail[0].name, brief.consumer_detail[0].config],
    [undefined, "C", undefined],
  );
  const [full] = (await jsz("consumers=1&config=1")).account_details[0].stream_detail;
  assert.deepEqual(
    [full.config.max_bytes, full.consumer_detail[0].config.ack_policy],
    [1000, "explicit"],
  );
});

test("an unlimited account shows the largest uint64, which Go's tools can read", async (t) => {
  const { text } = await monitor(await hosting(t), "/jsz?accounts=1");
  assert.match(text, /"reserved_memory": 18446744073709551615,[^]*"reserved_memory": 700,/);
});

test("/varz and /accountz show JetStream", async (t) => {
  const server = await hosting(t);
  const { config, stats, limits } = (await monitor(server, "/varz")).json.jetstream;
  assert.deepEqual([config.domain, config.max_memory, config.sync_always], ["d", 5000, true]);
  assert.deepEqual(
    [stats.memory, stats.api.level, limits],
    [20, 5, { default_max_consumers: 1000 }],
  );
  const enabled = async (name: string) =>
    (await monitor(server, `/accountz?acc=${name}`)).json.account_detail.jetstream_enabled;
  assert.deepEqual([await enabled("A"), await enabled("PLAIN")], [true, false]);
});

test("/healthz finds an account, a stream and a consumer, or says which is missing", async (t) => {
  const server = await hosting(t);
  const health = async (query: string) => {
    const { status, json } = await monitor(server, `/healthz?${query}`);
    return [status, json.status, json.error ?? json.errors];
  };
  assert.deepEqual(await health("account=A&stream=S&consumer=C"), [200, "ok", undefined]);
  assert.deepEqual(await health("account=B"), [
    404,
    "unavailable",
    'JetStream account "B" not found',
  ]);
  assert.deepEqual(await health("account=B&js-enabled-only=1"), [200, "ok", undefined]);
  const error = 'JetStream consumer "X" not found for stream "S" on account "A"';
  assert.deepEqual(await health("account=A&stream=S&consumer=X&details=1"), [
    404,
    "error",
    [{ type: "CONSUMER", account: "A", stream: "S", consumer: "X", error }],
  ]);
});

test("the system account's services report JetStream", async (t) => {
  const { nc } = await Client.of(t, await hosting(t), { user: "sys", pass: "p" });
  const ask = async (subject: string, body = "") =>
    JSON.parse((await nc.request(`$SYS.REQ.${subject}`, body, PATIENT)).string());
  const { server, statsz } = await ask("SERVER.PING");
  assert.deepEqual(
    [server.jetstream, server.domain, statsz.jetstream.stats.memory],
    [true, "d", 20],
  );
  assert.equal(
    (await ask("SERVER.PING.JSZ", '{"streams":true}')).data.account_details[0].stream_detail[0]
      .name,
    "S",
  );
  assert.equal((await ask("ACCOUNT.A.JSZ")).data.memory, 20);
  assert.equal(
    (await ask("ACCOUNT.PLAIN.JSZ")).error.description,
    'account "PLAIN" not jetstream enabled',
  );
  assert.equal((await ask("ACCOUNT.X.JSZ")).error.description, 'account "X" not found');
});

test("subscribers in the system account see the API requests of other accounts", async (t) => {
  const server = await hosting(t);
  const system = await Client.of(t, server, { user: "sys", pass: "p" });
  const other = await Client.of(t, server, { user: "b", pass: "p" });
  const seen: unknown[] = [];
  for (const { nc } of [system, other]) {
    nc.subscribe("$JS.API.STREAM.>", {
      callback: (_, { subject, reply, headers, data }) => {
        const { acc } = JSON.parse(headers?.get("Nats-Request-Info") ?? "{}");
        seen.push([nc === system.nc, subject, reply ?? "", acc, Buffer.from(data).toString()]);
      },
    });
    await nc.flush();
  }
  const client = await Client.of(t, server, { user: "a", pass: "p" });
  await client.ok("INFO");
  assert.equal((await client.ok("STREAM.INFO.S", { offset: 0 })).state.messages, 1);
  await Promise.all([system.nc.flush(), other.nc.flush()]);
  assert.deepEqual(seen, [[true, "$JS.API.STREAM.INFO.S", "", "A", '{"offset":0}']]);
});

test("/ipqueuesz shows the queues that hold something, and the others on request", async (t) => {
  const { server } = await start(t, { jetstream: true, httpPort: -1 });
  await Client.of(t, server);
  const { engine, jetstream } = server.inner;
  for (const link of engine.links.values()) jetstream.service?.host.port.pause(link);
  assert.deepEqual((await monitor(server, "/ipqueuesz")).json, {
    "Deferred input": { pending: 1 },
  });
  assert.deepEqual((await monitor(server, "/ipqueuesz?all=1&queues=JetStream")).json, {
    "JetStream API queue": { pending: 0 },
    "JetStream inbound": { pending: 0 },
  });
});
