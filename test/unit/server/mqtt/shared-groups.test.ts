/** A message that one member of a `$share` group may not receive goes to another, or waits for one. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { Server } from "../../../../src/server/index.ts";
import { Key } from "../../auth/fixtures.ts";
import { scopedToken, userToken } from "../../auth/tokens.ts";
import { PATIENT } from "../../../support/until.ts";
import { Operator, push, user as natsUser } from "../operators.ts";
import { until } from "../peers.ts";
import { bytes, Client, type Login, PUBACK, PUBREL, start, u16, u32 } from "./client.ts";

const FILTER = "$share/crew/jobs/#";
/** No test may depend on a repeat after `ack_wait`. */
const MQTT = { port: -1, ackWait: 3_600_000, maxAckPending: 8 };
const PERSISTENT = { resume: true };
const SMALL_PACKETS = { v5: true, properties: bytes(0x27) + u32(100) };
const denying = (...deny: string[]) => ({ subscribe: { deny } });

const users = (narrowed = {}, kept = {}) => ({
  authorization: {
    users: [
      { user: "office", password: "pw" },
      { user: "kept", password: "pw", permissions: kept },
      { user: "narrowed", password: "pw", permissions: narrowed },
    ],
  },
});

const jobs = (kinds: string, count = 20, from = 0): string[] =>
  Array.from({ length: count }, (_, n) =>
    kinds.split("").map((kind) => `${kind}${from + n}`),
  ).flat();
const sorted = (...lists: string[][]): string[] => lists.flat().sort();
const ofKind = (kind: string, list: string[]): string[] => list.filter((one) => one[0] === kind);

async function member(server: Server, user: string, login: Login = {}, qos = 1): Promise<Client> {
  const client = await Client.connect(server, { id: user, user, ...login });
  if (!client.isPresent) equal(await client.subscribe(FILTER, qos), Math.min(qos, 1));
  // The answer to this write shows that the store's server has the member's subscription.
  await client.publish("unwanted", "x", 1);
  return client;
}

/** The job `a1` has the topic `jobs/a`. */
async function send(server: Server, list: string[], qos = 1, login: Login = { user: "office" }) {
  const office = await Client.connect(server, login);
  for (const [i, job] of list.entries()) {
    await office.publish(`jobs/${job[0]}`, job, qos);
    if (qos === 2) office.ack(PUBREL, i + 1);
  }
  await office.process("");
}

/** What each client has received and acknowledged when the group has all the expected jobs. */
async function work(expected: string[], ...clients: Client[]): Promise<string[][]> {
  const got = clients.map((): string[] => []);
  const missing = () => expected.filter((job) => !got.some((one) => one.includes(job)));
  for (const end = Date.now() + PATIENT.timeout; Date.now() < end;) {
    const isDone = missing().length === 0;
    for (const [i, client] of clients.entries()) got[i]?.push(...(await client.payloads()));
    if (isDone) break;
  }
  deepEqual(missing(), []);
  return got;
}

const single = (t: TestContext) => start(t, { mqtt: MQTT, ...users() });

async function linked(t: TestContext) {
  const options = { mqtt: MQTT, jetstream: { domain: "hub" }, leafnodes: { port: -1 } };
  const hub = await start(t, { ...options, ...users() });
  const remotes = (more = {}) => ({
    leafnodes: {
      reconnect: 10,
      remotes: [{ url: hub.leafUrl.replace("//", "//office:pw@"), ...more }],
    },
  });
  const leaf = await start(t, { mqtt: { ...MQTT, jsDomain: "hub" }, ...remotes(), ...users() });
  return { hub, leaf, remotes };
}

for (const [name, permissions, kinds] of [
  ["a deny of all its topics", denying("jobs.>"), ""],
  ["a deny of everything", denying(">"), ""],
  ["a deny of some topics", denying("jobs.a"), "b"],
  ["a deny for its queue group", denying("jobs.a crew"), "b"],
  ["a narrower allow list", { subscribe: { allow: ["jobs.b"] } }, ""],
] as const)
  for (const [v5, qos] of [
    [false, 1],
    [true, 2],
  ] as const)
    test(`after ${name}, the group gets each job once (MQTT ${v5 ? 5 : 3}, QoS ${qos})`, async (t) => {
      const server = await single(t);
      const kept = await member(server, "kept", { v5 }, qos);
      const narrowed = await member(server, "narrowed", { v5 }, qos);
      await server.update(users(permissions));
      await send(server, jobs("ab"), qos);
      const [atKept = [], atNarrowed = []] = await work(jobs("ab"), kept, narrowed);
      deepEqual(sorted(atKept, atNarrowed), sorted(jobs("ab")));
      deepEqual(atNarrowed, ofKind(kinds, atNarrowed));
    });

test("jobs that wait for room in a member's window return to the group when it is narrowed", async (t) => {
  const server = await single(t);
  const narrowed = await member(server, "narrowed", { v5: true, properties: bytes(0x21) + u16(1) });
  await send(server, jobs("a", 6));
  await until("the first job", () => narrowed.received.includes("a0"));
  const kept = await member(server, "kept");
  await server.update(users(denying("jobs.a")));
  deepEqual(await work(jobs("a", 6), narrowed, kept), [["a0"], jobs("a", 5, 1)]);
});

for (const deny of ["jobs.>", "jobs.a"]) {
  test(`jobs wait for a member that is away, while the other is denied ${deny}`, async (t) => {
    const server = await single(t);
    const narrowed = await member(server, "narrowed");
    (await member(server, "kept", PERSISTENT)).drop();
    await server.update(users(denying(deny)));
    await send(server, jobs("ab"));
    const [got = []] = await work(deny === "jobs.a" ? jobs("b") : [], narrowed);
    deepEqual(ofKind("a", got), []);
    await work(jobs(deny === "jobs.a" ? "a" : "ab"), await member(server, "kept", PERSISTENT));
  });

  for (const place of ["hub", "leaf"] as const)
    test(`a member at the ${place} that is denied ${deny} leaves those jobs to another server`, async (t) => {
      const servers = await linked(t);
      const kept = await member(place === "hub" ? servers.leaf : servers.hub, "kept", PERSISTENT);
      const narrowed = await member(servers[place], "narrowed");
      // A store prefers the members on its own server, so that one is away at first.
      if (place === "leaf") kept.drop();
      await servers[place].update(users(denying(deny)));
      await send(servers.hub, jobs("ab"));
      const back = place === "leaf" ? await member(servers.hub, "kept", PERSISTENT) : kept;
      deepEqual(ofKind("a", (await work(jobs("ab"), narrowed, back))[0] ?? []), []);
      await servers.leaf.stop();
    });
}

test("if no member may receive some jobs, the others flow, including a backlog beyond the window", async (t) => {
  const server = await single(t);
  const members = [await member(server, "kept"), await member(server, "narrowed")];
  await send(server, [...jobs("b", 8, 100), ...jobs("ab", 20)]);
  await server.update(users(denying("jobs.a"), denying("jobs.a")));
  const backlog = await work([...jobs("b", 8, 100), ...jobs("b")], ...members);
  await send(server, jobs("ab", 20, 20));
  const later = await work(jobs("b", 20, 20), ...members);
  deepEqual(sorted(...backlog, ...later), sorted(jobs("b", 8, 100), jobs("b", 40)));
});

test("jobs that the members were denied from the start do not fill the window", async (t) => {
  const server = await start(t, { mqtt: MQTT, ...users(denying("jobs.a")) });
  const narrowed = await member(server, "narrowed");
  await send(server, jobs("ab"));
  deepEqual(await work(jobs("b"), narrowed), [jobs("b")]);
});

for (const [change, before, after, kinds] of [
  ["narrowed", {}, denying("jobs.a"), "b"],
  ["widened", denying("jobs.a"), {}, "ab"],
] as const)
  test(`a persistent member that is ${change} while it is away gets its backlog`, async (t) => {
    const server = await start(t, { mqtt: MQTT, ...users(before) });
    (await member(server, "narrowed", PERSISTENT)).drop();
    await send(server, jobs("ab", 10));
    await server.update(users(after));
    const back = await member(server, "narrowed", PERSISTENT);
    await send(server, jobs("ab", 10, 10));
    deepEqual(sorted(...(await work(jobs(kinds), back))), sorted(jobs(kinds)));
  });

test("a member whose role is narrowed in the account's JWT leaves its jobs to the others", async (t) => {
  const [operator, account, role] = [new Operator(), new Key("account"), new Key("account")];
  const { server } = await operator.startFull(t, undefined, { mqtt: MQTT, jetstream: true });
  const system = await natsUser(t, server, operator.system);
  const limits = { subs: -1, data: -1, payload: -1 };
  const pushRole = (sub: object) =>
    push(
      system,
      operator.token(account, {
        limits: {
          ...limits,
          conn: -1,
          disk_storage: -1,
          mem_storage: -1,
          streams: -1,
          consumer: -1,
        },
        signing_keys: [
          {
            kind: "user_scope",
            key: role.public,
            role: "r",
            template: { ...limits, bearer_token: true, sub },
          },
        ],
      }),
    );
  await pushRole({});
  const plain = { password: userToken(account, new Key("user").public, { bearer_token: true }) };
  const scoped = { password: scopedToken(role, account, new Key("user").public), ...PERSISTENT };
  const first = await member(server, "narrowed", scoped);
  await send(server, jobs("ab", 10), 1, { user: "office", ...plain });
  await pushRole({ deny: ["jobs.a"] });
  await until("the end of the narrowed connection", () => first.isClosed);
  const narrowed = await member(server, "narrowed", scoped);
  deepEqual(sorted(...(await work(jobs("b", 10), narrowed))), sorted(jobs("b", 10)));
  await work(jobs("a", 10), await member(server, "kept", plain));
});

test("a member whose link is given deny_imports leaves those jobs to the others", async (t) => {
  const { hub, leaf, remotes } = await linked(t);
  const narrowed = await member(leaf, "narrowed");
  (await member(hub, "kept", PERSISTENT)).drop();
  const links = () => [...hub.inner.engine.account("$G").leaves.values()];
  const [before] = links();
  await leaf.update(remotes({ denyImports: ["jobs.a"] }));
  await until("a new link", () => links().some((link) => link !== before));
  await send(hub, jobs("ab"));
  deepEqual(ofKind("a", (await work(jobs("b"), narrowed))[0] ?? []), []);
  await work(jobs("a"), await member(hub, "kept", PERSISTENT));
  await leaf.stop();
});

test("a member that is unsubscribing takes no jobs while its session is being stored", async (t) => {
  const { hub, leaf } = await linked(t);
  const leaving = await member(leaf, "narrowed", PERSISTENT);
  (await member(hub, "kept", PERSISTENT)).drop();
  await send(hub, jobs("a"));
  const first = await leaving.message();
  // The acknowledgement makes the hub deliver another job, which arrives before the stored session's answer.
  leaving.ack(PUBACK, first.id);
  await leaving.unsubscribe(FILTER);
  const kept = await member(hub, "kept", PERSISTENT);
  // The member has received the jobs up to `a7`, and keeps them while it is connected.
  deepEqual(await work(jobs("a", 12, 8), kept), [jobs("a", 12, 8)]);
  leaving.drop();
  await work(jobs("a", 7, 1), kept);
  await leaf.stop();
});

test("a member that unsubscribes returns the jobs that did not fit its memory", async (t) => {
  const limits = { maxPending: 50_000, maxPayload: 20_000 };
  const server = await start(t, { mqtt: MQTT, ...limits, ...users() });
  const leaving = await member(server, "narrowed");
  // One job fills the window, two more wait in memory, and the others are skipped.
  const list = jobs("a", 8).map((job) => job.padEnd(10_000));
  await send(server, list);
  await leaving.message();
  await leaving.unsubscribe(FILTER);
  const got = await work(list.slice(1), await member(server, "kept"));
  deepEqual(sorted(...got), list.slice(1));
});

const LARGE = jobs("a").map((job) => job.padEnd(200));

for (const qos of [0, 1])
  test(`a job above one member's maximum packet size goes to another at QoS ${qos}`, async (t) => {
    const server = await single(t);
    const small = await member(server, "narrowed", SMALL_PACKETS, qos);
    const kept = await member(server, "kept", {}, qos);
    await send(server, LARGE, qos);
    deepEqual(await work(LARGE, small, kept), [[], LARGE]);
  });

test("a job above the maximum packet size of the hub's member goes to a leaf's", async (t) => {
  const { hub, leaf } = await linked(t);
  const [small, kept] = [await member(hub, "narrowed", SMALL_PACKETS), await member(leaf, "kept")];
  await send(hub, LARGE);
  deepEqual(await work(LARGE, small, kept), [[], LARGE]);
  await leaf.stop();
});

test("jobs that are too large for the members of all servers are discarded, and later ones flow", async (t) => {
  const { hub, leaf } = await linked(t);
  const members = [
    await member(hub, "narrowed", SMALL_PACKETS),
    await member(leaf, "kept", SMALL_PACKETS),
  ];
  await send(hub, [...LARGE, "b0"]);
  deepEqual((await work(["b0"], ...members)).flat(), ["b0"]);
  ok(members.every(({ isClosed }) => !isClosed));
  await leaf.stop();
});
