/** What outlives a withdrawal according to `docs/server/security.md`, and the remedies that it names. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { headers } from "@nats-io/nats-core";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { PATIENT } from "../../../support/until.ts";
import { Client, start as startBroker } from "../mqtt/client.ts";
import { start, until } from "../peers.ts";
import { isMesh, type Member, member, neighbours } from "../routes/members.ts";
import { connectAs } from "./services.ts";

const usersNamed = (...names: string[]) => names.map((name) => ({ user: name, password: "pw" }));

test("a removed user's push consumer, source and schedule go on until they are removed too", async (t) => {
  const { server } = await start(t, {
    jetstream: { storeDir: directory() },
    authorization: { users: usersNamed("admin", "gone") },
  });
  const admin = await connectAs(server, { user: "admin", pass: "pw" });
  const gone = await connectAs(server, { user: "gone", pass: "pw" });
  const api = async (subject: string, body?: object, client = admin) => {
    const reply = await client.request(`$JS.API.${subject}`, JSON.stringify(body) ?? "", PATIENT);
    assert.doesNotMatch(reply.string(), /"error"/);
    return reply.json<{ state: { messages: number; consumer_count: number }; config: object }>();
  };
  const pushed = admin.subscribe("out");
  await api("STREAM.CREATE.S", { name: "S", subjects: ["in.*"], allow_msg_schedules: true });
  const config = { durable_name: "P", deliver_subject: "out", ack_policy: "none" };
  await api(
    "CONSUMER.CREATE.S.P",
    { stream_name: "S", config: { ...config, filter_subject: "in.tick" } },
    gone,
  );
  await api(
    "STREAM.CREATE.COPY",
    { name: "COPY", sources: [{ name: "S", filter_subject: "in.tick" }] },
    gone,
  );
  const schedule = headers();
  schedule.set("Nats-Schedule", "@every 1s");
  schedule.set("Nats-Schedule-Target", "in.tick");
  await gone.request("in.schedule", "", { headers: schedule, ...PATIENT });
  await server.update({ authorization: { users: usersNamed("admin") } });
  await gone.closed();
  const count = async (name: string) => (await api(`STREAM.INFO.${name}`)).state.messages;
  const ticks = (await count("S")) - 1;
  await until(
    "a later tick in both",
    async () => pushed.getReceived() > ticks && (await count("COPY")) > ticks,
  );

  await api("CONSUMER.DELETE.S.P");
  await api("STREAM.UPDATE.COPY", { name: "COPY" });
  await api("STREAM.PURGE.S", { filter: "in.schedule" });
  const counts = async () => [await count("S"), await count("COPY"), pushed.getReceived()];
  const [stored = 0, ...others] = await counts();
  // This schedule fires later than the purged one would, and only once.
  schedule.set("Nats-Schedule", `@at ${new Date(Date.now() + 1500).toISOString()}`);
  schedule.set("Nats-Schedule-Target", "in.last");
  await admin.request("in.once", "", { headers: schedule, ...PATIENT });
  const get = () =>
    admin.request("$JS.API.STREAM.MSG.GET.S", '{"last_by_subj":"in.last"}', PATIENT);
  await until("the later schedule", async () => !(await get()).string().includes('"error"'));
  await admin.request("in.tick", "", PATIENT);
  assert.deepEqual(await counts(), [stored + 2, ...others]);
});

test("a removed user's will is published, unless an earlier reload has denied its topic", async (t) => {
  const users = usersNamed("admin", "denied", "removed");
  const options = { jetstream: { storeDir: directory() }, mqtt: { port: -1 } };
  const server = await startBroker(t, { ...options, authorization: { users } });
  const admin = await Client.connect(server, { user: "admin" });
  await admin.subscribe("will");
  for (const id of ["denied", "removed"])
    await Client.connect(server, { id, user: id, will: { topic: "will", payload: id } });
  const denied = { user: "denied", password: "pw", permissions: { publish: { deny: [">"] } } };
  for (const left of [[denied, ...usersNamed("removed")], usersNamed("removed"), []])
    await server.update({ authorization: { users: [...usersNamed("admin"), ...left] } });
  assert.equal((await admin.message()).payload, "removed");
});

test("a route that was dialled through gossip outlives a new password, but not a restart", async (t) => {
  const cluster = (password: string) => ({
    authorization: { user: "r", password, timeout: 50_000 },
  });
  const seed = await member(t, "seed", [], { cluster: cluster("old") });
  const at = (password: string): Member => ({
    ...seed,
    route: seed.route.replace("//", `//r:${password}@`),
  });
  const join = (name: string, password: string) =>
    member(t, name, [at(password)], { cluster: cluster(password) });
  const early = await join("early", "old");
  await isMesh(seed, early);
  const stolen = await join("stolen", "old");
  await isMesh(seed, early, stolen);
  for (const [one, routes] of [
    [seed, []],
    [early, [at("new").route]],
  ] as const)
    await one.server.reload({
      ...one.options,
      cluster: { ...one.options.cluster, ...cluster("new"), routes },
    });
  await until("the new password", () => neighbours(seed).join() === "early");
  const dialled = [...early.server.inner.engine.cluster.members]
    .filter(({ name }) => name === "stolen")
    .flatMap(({ pool }) => pool.filter((link) => link !== null));
  assert.ok(dialled.length > 0 && dialled.every((link) => link.route?.spec?.isExplicit === false));
  await early.server.stop();
  await isMesh(seed, await join("early", "new"));
  await until("the stolen member to be alone", () => neighbours(stolen).length === 0);
});
