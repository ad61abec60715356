/** The fleet manager with stored records, an upgraded hub and a super-cluster. */
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { deflateRawSync } from "node:zlib";
import { connect } from "@nats-io/transport-node";
import { readMessage } from "../../../src/office/manager/scan.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { reservePorts } from "../../support/ports.ts";
import {
  frondServer,
  natsServer,
  natsServer210,
  ServerUnderTest,
  skipWithout,
  until,
} from "../servers.ts";
import { Office, startHub, statesOf } from "./office.ts";
import { repoUrl } from "../../support/root.ts";

const ACCOUNTS = "accounts { APP { jetstream: enabled, users: [{ user: u0, password: p }] } }";
const RECORDS = repoUrl("test/interop/fleet-office/records-1.jsonl");

const problemsOf = async ({ fleet }: Office): Promise<string[]> =>
  (await fleet.list()).problems.map(({ code }) => code);

test("records of version 1 are read, and those of a later version are refused", async (t) => {
  const o = await Office.open(t, await startHub(t, frondServer, 1, ["enabled"]));
  for (const line of readFileSync(RECORDS, "utf8").trim().split("\n"))
    await o.publish("fleet.result.frond/.request.x", line, { "Frond-Record": "1" });
  await o.has("x", { a: "queued", b: "expired", c: "cancelled", d: "unknown" });
  await o.fleet.add("d");
  const { sent, warnings } = await o.fleet.request("*", "valve", "close", { id: "x" });
  deepEqual(sent, ["d"]);
  match(warnings.join(), /cancelled or has expired .* new ID .*: b(,| and) c$/);
  await o.publish("fleet.result.frond/.request.x", "?", { "Frond-Record": "2" });
  await rejects(o.fleet.results("x"), /later release/);
});

test("a summary in the stream's metadata and an index of version 1 are read", async (t) => {
  const o = await Office.open(t, await startHub(t, frondServer, 1, ["enabled"]));
  const { api } = o.fleet;
  const { config, created } = await api.existingStream("FLEET_COMMANDS");
  const text =
    '{"event":"taken","time":1,"ttl":0,"subject":"valve","state":"failed","devices":[{"name":"a","seq":1}]}';
  const journal = deflateRawSync(JSON.stringify([{ id: "x", text }])).toString("base64");
  await api.updateStream({ ...config, metadata: { "frond.records.1": journal } });
  await o.has("x", { a: "failed" });
  for (const id of ["123456789", "unlisted"])
    await o.publish("commands.b.valve", "", { "Frond-Request": id });
  await Promise.all(Array.from({ length: 500 }, () => o.publish("commands.c.valve")));
  const index = (time = 0) =>
    o.publish(
      "fleet.result.frond/.index.commands",
      `{"created":${Date.parse(created)},"from":1,"to":502,"time":${time},"ids":[3808858755]}`,
      { "Frond-Index": "1" },
    );
  await index((await readMessage(api, "FLEET_COMMANDS", { seq: 502 }))?.time);
  await o.has("123456789", { b: "waiting" });
  await rejects(o.fleet.results("unlisted"), { code: "NO_REQUEST" });
  await index(1);
  await o.has("unlisted", { b: "waiting" });
});

test("an expiry that no reader has recorded is named by a repeat, or by the error", async (t) => {
  const o = await Office.open(t, await startHub(t, frondServer, 1, ["enabled"]));
  const send = () => o.fleet.request("a", "valve", "", { id: "x", ttl: 1000 });
  await send();
  await o.publish("commands.b.valve", "", { "Frond-Request": "y", "Nats-TTL": "1s" });
  await until("the expiry", async () => (await o.stored()) === 0);
  match((await send()).warnings.join(), /has expired .*: a$/);
  await rejects(o.fleet.results("y"), { code: "NO_REQUEST", message: /expired at the hub/ });
});

test("requests and results follow a change of the command stream", async (t) => {
  const o = await Office.open(t, await startHub(t, frondServer, 1, ["enabled"]));
  const { id } = await o.fleet.request("a", "valve");
  const { config } = await o.fleet.api.existingStream("FLEET_COMMANDS");
  await o.fleet.api.call("STREAM.UPDATE.FLEET_COMMANDS", {
    ...config,
    max_age: 3 * config.max_age,
  });
  deepEqual(await problemsOf(o), ["stale_max_age"]);
  const { streams } = await o.fleet.init({ subjects: ["orders.{{name()}}.*"] });
  deepEqual(
    streams.map(({ maxAge }) => maxAge / 86_400_000),
    [21, 0, 28],
  );
  deepEqual(statesOf(await o.fleet.results(id, { devices: ["a"] })), { a: "waiting" });
  await rejects(o.fleet.request("b", "valve"), /run "frond fleet add"/);
  await o.fleet.add("b");
  for (const subject of ["valve.close", "*", "a b", ""])
    await rejects(o.fleet.request("b", subject), { code: "BAD_ARGUMENT" });
  for (const options of [{ id: "a.b" }, { ttl: 10 }, { attempts: 0 }, { answerTimeout: 0 }])
    await rejects(o.fleet.request("b", "valve", "", options), { code: "BAD_ARGUMENT" });
  await rejects(o.fleet.request("b", "valve", new Uint8Array(2 ** 20)), /max_payload/);
  await o.fleet.request("b", "valve");
  equal((await o.take("b")).subject, "orders.b.valve");
});

test(
  "a wait outlasts an upgrade from 2.10, and init then allows Nats-TTL",
  { skip: skipWithout(natsServer, natsServer210) },
  async (t) => {
    const address = `127.0.0.1:${(await reservePorts(1))[0]}`;
    const config = `listen: "${address}", jetstream { store_dir: ${JSON.stringify(directory())} }\n${ACCOUNTS}`;
    const old = await ServerUnderTest.start(t, natsServer210, config);
    const o = await Office.open(t, address);
    match((await o.fleet.init()).warnings.join(), /2\.10\.29, a device's login can/);
    const { id } = await o.fleet.request("a", "valve");
    const waited = o.fleet.results(id, { wait: true });
    deepEqual(await problemsOf(o), []);
    old.child.kill("SIGINT");
    await old.ended();
    await ServerUnderTest.start(t, natsServer, config);
    await until("the reconnect", () => o.nc.info?.version !== "2.10.29");
    deepEqual(await problemsOf(o), ["ttl_refused"]);
    await rejects(o.fleet.request("b", "valve", "", { ttl: 5000 }), /frond fleet init/);
    deepEqual([(await o.fleet.init()).warnings, await problemsOf(o)], [[], []]);
    await o.fleet.request("b", "valve", "", { ttl: 5000 });
    await o.answer("a", id);
    deepEqual(statesOf(await waited), { a: "done" });
  },
);

test(
  "the list warns about a super-cluster, where a wildcard makes an absent device look online",
  { skip: skipWithout(natsServer) },
  async (t) => {
    const ports = await reservePorts(6);
    const names = ["east", "east", "west"];
    const url = (i: number): string => `"nats://127.0.0.1:${ports[i]}"`;
    const [east, , west] = await Promise.all(
      names.map((name, i) =>
        ServerUnderTest.start(
          t,
          natsServer,
          `listen: "127.0.0.1:-1", server_name: n${i}
    ${i < 2 ? "jetstream { store_dir: js }" : ""}
    cluster { name: ${name}, listen: "127.0.0.1:${ports[i]}", routes: [${i < 2 ? url(1 - i) : ""}] }
    gateway { name: ${name}, listen: "127.0.0.1:${ports[3 + i]}", gateways: [{ name: east, url: ${url(3)} }, { name: west, url: ${url(5)} }] }
    ${ACCOUNTS}`,
        ),
      ),
    );
    const o = await Office.open(t, `127.0.0.1:${await east?.clientPort()}`, 0, { replicas: 1 });
    await until("the warning", async () => (await o.fleet.init()).warnings.length > 0);
    deepEqual(await problemsOf(o), ["super_cluster"]);
    const onlooker = await connect({
      servers: `127.0.0.1:${await west?.clientPort()}`,
      user: "u0",
      pass: "p",
    });
    t.after(() => onlooker.close());
    onlooker.subscribe("fleet.>");
    await onlooker.flush();
    await o.fleet.add("d");
    await until("the wrong state", async () => (await o.consumer("d")).push_bound === true);
  },
);
