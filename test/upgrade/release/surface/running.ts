/** What running servers really answer: routes, `$SYS` subjects, metrics with their labels, and JSON members. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { TestContext } from "node:test";
import { fleetMetrics } from "../../../../src/cli/frond/commands/fleet/streams/metrics.ts";
import { problemOf } from "../../../../src/fleet/contract/problems.ts";
import { ENDPOINT_PATHS } from "../../../../src/monitoring/endpoints.ts";
import type { Server } from "../../../../src/server/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { testServer, testSuperCluster } from "../../../../src/testing/servers/servers.ts";
import { Rig } from "../../../unit/service/service-rig.ts";
import { PATIENT, until } from "../../../support/until.ts";
import { recorded } from "../releases.ts";
import { serviceCases } from "./source.ts";

export type Cleanup = Pick<TestContext, "after">;

const HTTP = { http: "127.0.0.1:-1" };
const SYSTEM = { systemAccount: "SYS", accounts: { SYS: {} } };
const DETAILS = "subs=1&accs=1&auth=1&config=1&consumers=1&details=1&connz_detailed=1&subject=a";

const textOf = async (server: Server, path: string): Promise<string> =>
  (await fetch(server.monitoringUrl + path)).text();

const after = (t: Cleanup) => (cleanup: () => unknown) => t.after(cleanup);

/** The paths of a JSON value's members. A key that is not written like a member, such as an account's name, is `*`. */
export function membersOf(value: unknown, path: string): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => membersOf(item, path));
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([key, member]) => {
    if (/^[a-z][a-z\d_]*$/.test(key)) return [path + key, ...membersOf(member, `${path}${key}.`)];
    return membersOf(member, `${path}*.`);
  });
}

/** Each metric's name and type, and each of its labels. */
function metricsIn(text: string): string[] {
  return text.split("\n").flatMap((line) => {
    if (line.startsWith("#")) return /^# TYPE (.*)/.exec(line)?.[1] ?? [];
    const [name] = line.split(/[{ ]/);
    return [...line.matchAll(/[{,](\w+)="(?:[^"\\]|\\.)*"/g)].map(([, key]) => `${name} {${key}}`);
  });
}

/** A hub with a stream, a source, a consumer, a client, a limit that was reached, and a device in each state. */
async function busyHub(t: Cleanup): Promise<Server[]> {
  const hub = await testServer(after(t), {
    ...HTTP,
    jetstream: { storeDir: directory(), domain: "HUB" },
    leafnodes: { port: -1 },
    websocket: { port: -1, noTls: true },
    mqtt: { port: -1 },
    maxSubTokens: 20,
  });
  const api = (route: string, body: object) =>
    hub.request(`$JS.API.${route}`, JSON.stringify(body), PATIENT);
  await api("STREAM.CREATE.S", { name: "S", subjects: ["s"] });
  await api("STREAM.CREATE.COPY", { name: "COPY", sources: [{ name: "S" }] });
  await api("STREAM.CREATE.MIRROR", { name: "MIRROR", mirror: { name: "S" } });
  await api("CONSUMER.CREATE.S.C", { stream_name: "S", config: { durable_name: "C" } });
  const leaf = (serverName: string, url: string) => {
    const spool = { subjects: ["s"], dir: directory(), maxMsgs: 100, maxAge: "1h" };
    return testServer(after(t), { ...HTTP, serverName, leafnodes: { remotes: [{ url, spool }] } });
  };
  const [up, gone] = [await leaf("UP", hub.leafUrl), await leaf("GONE", hub.leafUrl)];
  const down = await leaf("DOWN", "nats://127.0.0.1:1");
  for (const one of [up, gone]) await one.ready({ links: true, ...PATIENT });
  await gone.stop();
  for (const one of [up, down]) one.publish("s", "1");
  const client = await hub.connect({ name: "CLIENT" });
  t.after(() => client.close());
  client.subscribe("a", { queue: "Q" });
  await client.flush();
  const greedy = await hub.connect({ reconnect: false });
  t.after(() => greedy.close());
  greedy.subscribe(`${"a.".repeat(20)}a`, { callback: () => {} });
  return [hub, up, down];
}

/** The metrics that appear last, once the servers of `busyHub` have settled. */
const SETTLED = [
  /^gnatsd_gatewayz_inbound/m,
  /^frond_limit_reached_total/m,
  /^frond_link_rtt_seconds/m,
  /^frond_link_subject_bytes/m,
  /^frond_leaf_subject_bytes/m,
  /^frond_link_spool_discards_in_seconds/m,
  /^frond_device_last_seen_age_seconds/m,
  /^frond_sourcing_lag_messages/m,
  /^frond_event_loop_delay_max_seconds/m,
  /^jetstream_stream_total_messages\{.*"COPY".* 1$/m,
  /^jetstream_stream_total_messages\{.*"MIRROR".* 1$/m,
];

async function settledServers(t: Cleanup): Promise<Server[]> {
  const servers = await busyHub(t);
  const [[member] = []] = await testSuperCluster(after(t), { ...HTTP, size: 2 });
  if (member !== undefined) servers.push(member);
  await until("the last metrics", async () => {
    const texts = await Promise.all(servers.map((server) => textOf(server, "/metrics")));
    return SETTLED.every((metric) => metric.test(texts.join("")));
  });
  return servers;
}

/** What `frond fleet serve` reports of a fleet in which every metric has a value. */
function officeMetrics(): string {
  const time = new Date(1000).toISOString();
  const device = {
    name: "pump",
    state: "offline",
    last_seen: time,
    status_time: time,
    jwt_expires: time,
    waiting: 1,
    queued: 1,
    discarded: 1,
    backlog: { msgs: 1, bytes: 1, oldest_age: 1 },
    problems: [problemOf("discards", "")],
  };
  const problems = [problemOf("stream_full", "")];
  const fleet = {
    now: 2000,
    gaps: [],
    devices: [device],
    problems,
    retention: { span: 1, expected: 1 },
  };
  const sensors = new Map([
    ["pump", { last_reading_age: 1, silent_sensors: 1, unchecked_subjects: 1 }],
  ]);
  return fleetMetrics(fleet as never, { done: 1 } as never, sensors as never);
}

export async function metricNames(t: Cleanup): Promise<string[]> {
  const texts: string[] = [];
  for (const server of await settledServers(t))
    texts.push(await textOf(server, `/metrics?${DETAILS}`));
  const rig = await Rig.start(t as TestContext);
  await rig.account();
  texts.push((await rig.ask("GET", "/metrics")).text);
  return [...texts.flatMap(metricsIn), ...metricsIn(officeMetrics()).map((one) => `office ${one}`)];
}

export async function answeredMembers(t: Cleanup): Promise<string[]> {
  const members: string[] = [];
  for (const server of await settledServers(t)) {
    for (const path of ["/varz", "/connz", "/routez", "/leafz", "/jsz"])
      members.push(
        ...membersOf(JSON.parse(await textOf(server, `${path}?${DETAILS}`)), `${path} `),
      );
  }
  const plans = await (await Rig.start(t as TestContext)).ask("GET", "/api/v1/plans");
  return [...members, ...membersOf(plans.body, "service ")];
}

/** The members of the INFO with which each kind of listener greets a connection. */
export async function infoMembers(t: Cleanup): Promise<string[]> {
  const server = await testServer(after(t), {
    ...SYSTEM,
    leafnodes: { port: -1 },
    cluster: { name: "C", port: -1 },
    gateway: { name: "C", port: -1 },
  });
  const urls = {
    client: server.clientUrl,
    leaf: server.leafUrl,
    route: server.routeUrl,
    gateway: server.gatewayUrl,
  };
  const members: string[] = [];
  for (const [kind, url] of Object.entries(urls)) {
    const socket = connect(Number(new URL(url).port), "127.0.0.1");
    const [line] = await once(createInterface(socket), "line");
    socket.destroy();
    members.push(...membersOf(JSON.parse(line.slice("INFO".length)), `${kind} INFO `));
  }
  return members;
}

export async function monitoringRoutes(t: Cleanup): Promise<string[]> {
  const server = await testServer(after(t), HTTP);
  const routes: string[] = [];
  for (const path of new Set([...ENDPOINT_PATHS, ...recorded("monitoring-routes")])) {
    // `/raftz` has status 404 too, with a text of its own.
    if (!(await textOf(server, path)).includes("404 page not found")) routes.push(path);
  }
  return routes;
}

/** The requests that have a responder. Those that a subscription does not name are found by asking. */
export async function systemSubjects(t: Cleanup): Promise<string[]> {
  // Only a hub serves the roster.
  const server = await testServer(after(t), { ...HTTP, ...SYSTEM, leafnodes: { port: -1 } });
  const { subscriptions_list } = JSON.parse(await textOf(server, "/subsz?subs=1&acc=SYS"));
  const subjects = new Set(
    (subscriptions_list as { subject: string }[])
      .map(({ subject }) => subject.replace(server.serverId, "{id}"))
      .filter((subject) => /^\$SYS\.(REQ|DEBUG)\./.test(subject)),
  );
  for (const pattern of recorded("system-subjects").filter((one) => !subjects.has(one))) {
    const subject = pattern.replace("{id}", server.serverId).replace("*", "SYS");
    // Some requests are ignored on purpose when their body is wrong: a timeout is no fault.
    const isServed = await server.request(subject, "?", { account: "SYS", timeout: 20 }).then(
      () => true,
      (error) => error.code === "TIMEOUT",
    );
    if (isServed) subjects.add(pattern);
  }
  return [...subjects];
}

export async function serviceRoutes(t: Cleanup): Promise<string[]> {
  const rig = await Rig.start(t as TestContext);
  const [, key = ""] =
    /system_account: (\w+)/.exec(readFileSync(join(rig.dir, "service.conf"), "utf8")) ?? [];
  const system = { key, seed: readFileSync(join(rig.dir, "keys/system.nk"), "utf8").trim() };
  const account = await rig.account();
  const candidates = [...new Set([...recorded("service-routes"), ...serviceCases()])];
  const routes: string[] = [];
  const isDeletion = (route: string): number => Number(route.endsWith("/delete"));
  for (const route of candidates.toSorted((a, b) => isDeletion(a) - isDeletion(b))) {
    const [method = "", path = ""] = route.replace("{account}", account.key).split(" ");
    const proof = path.includes("/admin/") ? await rig.proof(system, "admin") : undefined;
    const { status } = await rig.ask(method, path, method === "GET" ? undefined : {}, proof);
    if (status !== 404 && status !== 405 && status < 500) routes.push(route);
  }
  return routes;
}
