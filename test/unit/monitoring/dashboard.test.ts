/** The server's side of the dashboard: routes, limits, actions and data. */
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { once } from "node:events";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { loadConfigText } from "../../../src/config/index.ts";
import { finish } from "../../../src/core/index.ts";
import { BackgroundSamples } from "../../../src/monitoring/dashboard/background-samples.ts";
import { Fleet } from "../../../src/monitoring/dashboard/fleet.ts";
import { LinkHistory } from "../../../src/monitoring/dashboard/link-history.ts";
import { RateMeter } from "../../../src/monitoring/dashboard/rates.ts";
import { topology } from "../../../src/monitoring/dashboard/topology.ts";
import type { TopologyNode, Views } from "../../../src/monitoring/dashboard/views.ts";
import { TrialLogin } from "../../../src/server/fleet/trial-login.ts";
import { type Server, type StartOptions, startServer } from "../../../src/server/index.ts";
import { OpenPages } from "../../../src/server/dashboard/open-pages.ts";
import { nodeHost } from "../../../src/platform/host.ts";
import { reservePorts } from "../../support/ports.ts";
import { PATIENT } from "../../support/until.ts";

async function start(t: TestContext, options: StartOptions = {}): Promise<Server> {
  const server = await startServer({ streamsInMemory: true, httpPort: -1, ...options });
  t.after(() => server.stop());
  return server;
}

async function hubAndLeaf(t: TestContext, options: StartOptions = {}) {
  const hub = await start(t, { serverName: "hub", leafnodes: { port: -1 } });
  const remotes = [{ url: hub.leafUrl, denyExports: ["secret.>"] }];
  const leaf = await start(t, { serverName: "edge", leafnodes: { remotes }, ...options });
  await leaf.ready({ links: true });
  return { hub, leaf };
}

async function view<Name extends keyof Views>(server: Server, name: Name, query = "") {
  const response = await fetch(`${server.monitoringUrl}/ui/api/${name}?${query}`);
  equal(response.status, 200);
  return (await response.json()) as Views[Name];
}

/** Unlike `fetch`, this sends exactly the given headers. */
function post(server: Server, path: string, headers: Record<string, string> = {}) {
  return new Promise<number | undefined>((resolve, reject) => {
    const url = `${server.monitoringUrl}/ui/api/${path}`;
    request(url, { method: "POST", headers, agent: false }, (response) =>
      resolve(response.resume().statusCode),
    )
      .on("error", reject)
      .end();
  });
}

function get(server: Server, path: string, headers: Record<string, string>) {
  return new Promise<string>((resolve, reject) => {
    request(`${server.monitoringUrl}/ui/api/${path}`, { headers, agent: false }, (response) =>
      resolve(text(response)),
    )
      .on("error", reject)
      .end();
  });
}

const drawn = ({ name, level, children }: TopologyNode): unknown[] => [
  name,
  level,
  ...children.map(drawn),
];

test("dashboard: the page and its files come with a CSP, below the base path", async (t) => {
  const server = await start(t, { httpBasePath: "/nats" });
  const { origin } = new URL(server.monitoringUrl);
  const page = await fetch(`${origin}/nats/ui`);
  equal(page.url, `${origin}/nats/ui/`);
  match(
    page.headers.get("content-security-policy") ?? "",
    /default-src 'none'; script-src 'self';/,
  );
  const files = [...(await page.text()).matchAll(/(?:src|href)="(.*?)"/g)];
  ok(files.length > 0);
  for (const [, file = ""] of files) {
    const first = await fetch(new URL(file, page.url));
    ok((await first.text()).length > 0 && first.ok, file);
    const headers = { "If-None-Match": first.headers.get("etag") ?? "" };
    equal((await fetch(first.url, { headers })).status, 304);
  }
  for (const path of ["/ui/", "/nats/ui/constructor", "/nats/ui/api/constructor", "/nats/uix"])
    equal((await fetch(origin + path)).status, 404, path);
  equal((await fetch(`${page.url}api/status`)).headers.get("access-control-allow-origin"), null);
});

test("dashboard: actions need the token and the same origin", async (t) => {
  const lines: string[] = [];
  const { leaf } = await hubAndLeaf(t, { log: (...line) => void lines.push(JSON.stringify(line)) });
  const good = { "X-Frond-Token": encodeURIComponent("sésame") };
  const disable = (headers: Record<string, string>) => post(leaf, "remotes/1/disable", headers);
  equal(await disable(good), 403);
  await leaf.update({ ui: { token: "sésame" } });
  ok(!lines.join().includes("sésame"));
  equal(await disable({}), 401);
  for (const wrong of ["s", "%", `${good["X-Frond-Token"]}x`])
    equal(await disable({ "X-Frond-Token": wrong }), 401);
  for (const Origin of ["http://other.test", "http://127.0.0.1:1", "null"])
    equal(await disable({ ...good, Origin }), 403);
  for (const site of ["cross-site", "same-site"])
    equal(await disable({ ...good, "Sec-Fetch-Site": site }), 403);
  equal(
    (await fetch(`${leaf.monitoringUrl}/ui/api/remotes/1/disable`, { headers: good })).status,
    405,
  );
  equal(await post(leaf, "remotes/2/disable", good), 404);
  equal(leaf.remotes.get(1)?.state, "up");

  equal(await disable({ ...good, Origin: leaf.monitoringUrl }), 204);
  match((await view(leaf, "links")).rows[0]?.status ?? "", /^Disabled/);
  equal(await post(leaf, "remotes/1/reconnect", good), 409);
  const proxied = { ...good, Origin: "http://ops.test", "X-Forwarded-Host": "ops.test" };
  equal(await post(leaf, "remotes/1/enable", proxied), 204);
  await leaf.ready({ links: true });
  const before = leaf.remotes.get(1)?.link?.id;
  equal(await post(leaf, "remotes/1/reconnect", good), 204);
  await leaf.ready({ links: true });
  ok(leaf.remotes.get(1)?.link?.id !== before);
});

test("dashboard: bad options are refused by name", async () => {
  await rejects(startServer({ ui: { token: "" } }), /ui token cannot be empty/);
  await rejects(startServer({ ui: { maxPages: -1 } }), /max_pages cannot be negative/);
});

test("dashboard: open pages are limited, and 0 turns it off", async (t) => {
  const server = await start(t, { ui: { maxPages: 2 } });
  const open = async (id: string) =>
    (await fetch(`${server.monitoringUrl}/ui/api/status?page=${id}`)).status;
  deepEqual(
    [await open("a"), await open("b"), await open("c"), await open("a")],
    [200, 200, 429, 200],
  );
  await post(server, "close?page=b");
  equal(await open("c"), 200);
  await server.update({ ui: { maxPages: 0 } });
  equal(await open("a"), 404);
  const pages = new OpenPages();
  deepEqual(
    [pages.admit("a", 1, 0), pages.admit("b", 1, 1000), pages.admit("b", 1, 20_000)],
    [true, false, true],
  );
});

test("dashboard: no event is recorded before a page opens, unless keep_history is set", async (t) => {
  for (const keepHistory of [false, true]) {
    const server = await start(t, { ui: { keepHistory } });
    // The files need no recording, but loading them waits for the dashboard's code.
    await (await fetch(`${server.monitoringUrl}/ui/`)).text();
    await server.update({ debug: true });
    equal((await view(server, "events", "q=reloaded")).total, keepHistory ? 1 : 0);
  }
});

test("dashboard: attach() serves it only on request, and leaves other paths alone", async (t) => {
  const server = await start(t, { httpPort: 0 });
  const http = createServer((_, response) => response.writeHead(418).end()).listen(0, "127.0.0.1");
  t.after(() => http.close().closeAllConnections());
  await once(http, "listening");
  const status = async (path: string, cookie = "") =>
    (
      await fetch(`http://127.0.0.1:${(http.address() as AddressInfo).port}${path}`, {
        headers: { cookie },
      })
    ).status;
  server.attach(http);
  const detach = server.attach(http, { path: "/open", ui: true });
  server.attach(http, {
    path: "/guarded",
    ui: ({ headers }) =>
      headers["cookie"] === "boom"
        ? Promise.reject(new Error("boom"))
        : headers["cookie"] === "admin",
  });
  const paths = [
    "/nats/ui/",
    "/open/ui",
    "/open/ui/api/status",
    "/open/uix",
    "/ui/",
    "/guarded/ui/",
  ];
  deepEqual(await Promise.all(paths.map((path) => status(path))), [418, 200, 200, 418, 418, 401]);
  equal(await status("/guarded/ui/api/links", "admin"), 200);
  equal(await status("/guarded/ui/api/links", "boom"), 401);
  detach();
  equal(await status("/open/ui/"), 418);
});

test("dashboard: a hub lists a leaf node that has left, and the leaf node does not", async (t) => {
  const { hub, leaf } = await hubAndLeaf(t);
  const events = hub.events();
  leaf.remotes.disable(1);
  for await (const { type } of events) if (type === "link.down") break;
  const { problems } = await view(hub, "status");
  deepEqual(
    problems.map(({ name }) => name),
    ["edge"],
  );
  match(problems[0]?.status ?? "", /^Offline for .*disconnected/);
  match((await view(hub, "events")).rows[0]?.text ?? "", /edge .* went down/);
  deepEqual((await view(leaf, "status")).links, { up: 0, warning: 0, down: 0, off: 1 });
});

for (const isPageOpen of [true, false])
  test(`dashboard: a login check is no outage, unlike a leaf node named like one (page open: ${isPageOpen})`, async (t) => {
    const hub = await start(t, { leafnodes: { port: -1 } });
    if (isPageOpen) await view(hub, "status");
    const events = hub.events();
    const remotes = [{ url: hub.leafUrl }];
    const leaf = await start(t, { serverName: "smoke-check", leafnodes: { remotes } });
    await leaf.ready({ links: true });
    const loaded = loadConfigText(nodeHost(), `leafnodes { remotes: [{ url: "${hub.leafUrl}" }] }`);
    const inspection = { isComplete: () => true, inspect: () => {} };
    for (const remote of loaded.options.leafnodes.remotes)
      equal((await new TrialLogin(loaded).run(remote, inspection)).outcome, "accepted");
    await leaf.stop();
    const ended = [];
    for await (const event of events)
      if (event.type === "link.down" && ended.push(event.connection.purpose === "check") === 2)
        break;
    deepEqual(new Set(ended), new Set([true, false]));
    const { rows } = await view(hub, "events");
    const textsOf = (level: string) =>
      rows.filter((row) => row.level === level).map((row) => row.text);
    match(textsOf("down").join("\n"), /^The link to \S+ \S+ \S+ went down: .*$/);
    match(textsOf("off").join("\n"), /^A login check from 127\.0\.0\.1 .*$/);
    equal(textsOf("up").length, Number(isPageOpen));
  });

test("dashboard: routes and gateways are links, also those that are down", async (t) => {
  const [closed] = await reservePorts(1);
  const listen = { host: "127.0.0.1", port: -1 };
  const west = await start(t, { serverName: "w1", gateway: { name: "west", ...listen } });
  const gateways = [
    { name: "west", url: west.gatewayUrl },
    { name: "north", url: `nats://127.0.0.1:${closed}` },
  ];
  const east = (serverName: string, routes: string[]) =>
    start(t, {
      serverName,
      cluster: { name: "east", ...listen, routes },
      gateway: { name: "east", ...listen, gateways },
    });
  const first = await east("e1", []);
  await east("e2", [first.routeUrl]);
  await first.ready({ members: 2, clusters: 2 });
  const { rows } = await view(first, "links");
  deepEqual(
    rows.map(({ kind, name, level }) => `${kind} ${name} ${level}`),
    ["gateway north down", "route e2 up", "gateway west up"],
  );
});

test("dashboard: clients are filtered, sorted and paged, and accounts show their limits", async (t) => {
  const accounts = { A: { users: [{ user: "a", password: "a" }], limits: { maxConnections: 40 } } };
  const server = await start(t, { accounts });
  for (let i = 1; i <= 30; i++) {
    const client = await server.connect({ name: `till-${i}`, user: "a", pass: "a" });
    t.after(() => client.close());
    if (i === 7) client.subscribe("prices.é", { queue: "tills" });
    await client.flush();
  }
  const names = async (query: string) =>
    (await view(server, "clients", query)).rows.map(({ name }) => name);
  deepEqual(await names("q=TILL-3"), ["till-3", "till-30"]);
  deepEqual(
    await names("sort=name&descending=1&offset=999"),
    [5, 4, 3, 2, 1].map((i) => `till-${i}`),
  );
  const [busiest] = (await view(server, "clients", "sort=subscriptions&descending=1")).rows;
  deepEqual((await view(server, "subscriptions", `cid=${busiest?.cid}`)).rows, [
    { subject: "prices.é", queue: "tills", delivered: 0 },
  ]);
  equal((await fetch(`${server.monitoringUrl}/ui/api/clients?sort=toString`)).status, 400);
  deepEqual((await view(server, "accounts")).rows[0]?.connections, { used: 30, limit: 40 });
});

test("dashboard: streams show the lag of consumers and mirrors", async (t) => {
  const server = await start(t, { jetstream: true });
  const api = (path: string, body: object) =>
    server.request(`$JS.API.${path}`, JSON.stringify(body), PATIENT);
  await api("STREAM.CREATE.A", { name: "A", subjects: ["a"] });
  await api("STREAM.CREATE.B", { name: "B", mirror: { name: "A" } });
  await api("CONSUMER.CREATE.A.c", { stream_name: "A", config: { durable_name: "c" } });
  for (const text of ["1", "2"]) await server.request("a", text, PATIENT);
  const [a, b] = (await view(server, "streams")).rows;
  deepEqual(a?.consumers, [{ name: "c", pending: 2, unacknowledged: 0, redelivered: 0 }]);
  deepEqual([b?.sources[0]?.kind, b?.sources[0]?.origin], ["mirror", "A"]);
});

test("dashboard: explain names the rule that stops a subject", async (t) => {
  const { leaf } = await hubAndLeaf(t);
  const { crossing, rows } = await view(leaf, "explain", "subject=secret.plans");
  equal(crossing, 0);
  match(JSON.stringify(rows[0]?.out.reasons), /deny_exports.*secret\.>/);
  for (const query of ["subject=a..b", "subject=a&acc=NONE"])
    equal((await fetch(`${leaf.monitoringUrl}/ui/api/explain?${query}`)).status, 400);
});

test("dashboard: explain mentions a mapping only if it matches the subject", async (t) => {
  const server = await start(t, { mappings: { "old.*": "new.{{wildcard(1)}}" } });
  deepEqual((await view(server, "explain", "subject=other")).notes, []);
  match((await view(server, "explain", "subject=old.a")).notes.join(), /mapping of "old\.\*"/);
});

test("dashboard: explain names a topic's subject, and keeps the verdict of the literal one", async (t) => {
  const { hub, leaf } = await hubAndLeaf(t, { mqtt: true });
  for (const subject of ["tank.>", "pump/1"]) hub.subscribe(subject, () => {});
  for (const interest of ["tank.level", "pump/1"]) await leaf.ready({ interest, ...PATIENT });
  for (const [subject, crossing, meant] of [
    ["tank/level", 0, "tank.level"],
    ["/tank/v1.2", 0, "/.tank.v1//2"],
    ["pump/1", 1, "pump.1"],
    ["tank.level", 1, undefined],
    ["tank.v1//2", 1, undefined],
  ] as const) {
    const found = await view(leaf, "explain", `subject=${subject}`);
    deepEqual(
      [found.crossing, /its subject "(.*)"/.exec(found.notes.join())?.[1]],
      [crossing, meant],
    );
  }
  const spaced = await fetch(`${leaf.monitoringUrl}/explainz?subject=big%20tank/level`);
  equal(spaced.status, 400);
  match(await spaced.text(), /big\/%20tank\.level/);
  ok(!hub.explain("tank/level").notes.join().includes("MQTT"));
});

test("dashboard: the topology covers servers two links away on the system account", async (t) => {
  const system = {
    systemAccount: "SYS",
    accounts: { SYS: { users: [{ user: "s", password: "s" }] } },
  };
  const to = (hub: Server, password = "s") => ({
    url: hub.leafUrl.replace("//", `//s:${password}@`),
    account: "SYS",
  });
  const hub = await start(t, { ...system, serverName: "hub", leafnodes: { port: -1 } });
  const other = await start(t, { ...system, leafnodes: { port: -1 } });
  const far = await start(t, {
    ...system,
    serverName: "far",
    leafnodes: { remotes: [to(hub), to(other, "wrong")] },
  });
  // A loopback port would refuse unknown names altogether.
  const near = await start(t, {
    ...system,
    serverName: "near",
    host: "0.0.0.0",
    leafnodes: { remotes: [to(hub)] },
  });
  await near.ready({ interest: `$SYS.REQ.SERVER.${far.serverId}.LINKZ`, account: "SYS" });
  while (far.remotes.get(2)?.lastError === "") await sleep(5);
  const wanted = [
    "near",
    "up",
    ["hub", "up", ["far", "up", [new URL(other.leafUrl).host, "down"]]],
  ];
  let found: unknown[] = [];
  for (let i = 0; i < 1000 && String(found) !== String(wanted); i++) {
    found = drawn(await view(near, "topology"));
    await sleep(10);
  }
  deepEqual(found, wanted);
  const { rows } = await view(near, "servers");
  deepEqual(
    rows.map(({ name }) => name),
    ["far", "hub", "near"],
  );
  match(rows[0]?.problems[0]?.status ?? "", /rejected the credentials/);

  // A page that points its own name at this server sees no more than the other endpoints show.
  const namesOthers = async (headers: Record<string, string>) => {
    const ask = (name: string) => get(near, name, headers);
    const [servers, tree, status] = await Promise.all(["servers", "topology", "status"].map(ask));
    const { hidesOthers, problemsElsewhere } = JSON.parse(status ?? "") as Views["status"];
    const shown = [servers?.includes('"far"'), tree?.includes('"far"'), problemsElsewhere > 0];
    deepEqual(shown, [!hidesOthers, !hidesOthers, !hidesOthers]);
    return !hidesOthers;
  };
  for (const Host of ["localhost:8222", "10.0.0.1", "[::1]:8222"]) ok(await namesOthers({ Host }));
  for (const Host of ["ops.test:8222", "127.0.0.1.ops.test", "localhost.ops.test", "a b"])
    ok(!(await namesOthers({ Host, "X-Forwarded-Host": "localhost" })), Host);
  ok(await namesOthers({ Host: "ops.test", "Sec-Fetch-Site": "same-origin" }));
  await near.update({ ui: { hosts: ["Ops.test", "http://noc.test:80/ui/"] } });
  for (const Host of ["ops.test:8222", "noc.test"]) ok(await namesOthers({ Host }), Host);
  ok(!(await namesOthers({ Host: "x.ops.test" })));
});

test("dashboard: a hub with 1,000 leaf nodes is drawn small, with the broken one in view", () => {
  const fleet = new Fleet();
  const read = (request: "LEAFZ" | "LINKZ", name: string, data: unknown) =>
    finish(fleet.read(request, JSON.stringify({ server: { id: name, name }, data }), 0));
  read("LEAFZ", "hub", { leafs: Array.from({ length: 1000 }, (_, i) => ({ name: `leaf-${i}` })) });
  const remote = { id: 1, state: "waiting", url: "nats://backup:7422", rtt: {}, out: {} };
  read("LINKZ", "leaf-777", { remotes: [remote], accepted: [] });
  for (const malformed of [
    null,
    7,
    {},
    { remotes: [{}], accepted: [] },
    { remotes: [{ ...remote, url: [] }] },
  ])
    read("LINKZ", "malformed", malformed);
  const [hub, ...others] = fleet.servers;
  ok(hub);
  deepEqual(
    others.map(({ name }) => name),
    ["leaf-777"],
  );
  const { children, more } = finish(topology(hub, others));
  ok(children.length < 20);
  equal(children.length + more.count, 1000);
  deepEqual(children.map(drawn).at(-1), ["leaf-777", "up", ["backup:7422", "down"]]);
});

test("dashboard: the history holds the last 15 minutes", async (t) => {
  const { leaf } = await hubAndLeaf(t);
  const history = new LinkHistory();
  const state = leaf.inner.monitorState();
  const link = state.remotes[0]?.link;
  ok(link);
  for (let i = 0; i < 500; i++) {
    link.outMsgs += 2 * i;
    finish(history.sample({ ...state, now: state.now + 2000 * i }));
  }
  ok(history.rows[0]);
  const { times, series } = history.chart(history.rows[0], (at) => at - state.now);
  deepEqual([times[0], times.at(-1)], [100_000, 998_000]);
  deepEqual([series.msgsOut[0], series.msgsOut.at(-1)], [50, 499]);
});

test("dashboard: charts start with the background samples of the last 15 minutes", async (t) => {
  const { hub, leaf } = await hubAndLeaf(t);
  for (const server of [hub, leaf]) {
    const state = server.inner.monitorState();
    const link = [...state.engine.links].find((one) => one.leaf !== null);
    ok(link);
    const background = new BackgroundSamples();
    for (let i = 0; i <= 100; i++) {
      link.outMsgs += 10 * i;
      finish(background.sample({ ...state, now: state.now + 10_000 * i }));
    }
    const history = new LinkHistory();
    const now = state.now + 1_004_000;
    finish(history.recall(background, now));
    finish(history.sample({ ...state, now }));
    ok(history.rows[0]);
    const { times, series } = history.chart(history.rows[0], (at) => at - state.now);
    deepEqual([times[0], times.at(-1)], [110_000, 1_004_000]);
    deepEqual([series.msgsOut[2], series.msgsOut.at(-2)], [12, 100]);
  }
});

test("dashboard: a page that opens after an outage knows the hub's name", async (t) => {
  const { leaf } = await hubAndLeaf(t);
  await leaf.inner.dashboard.sampleLinks();
  await leaf.inner.slices.caughtUp();
  leaf.remotes.disable(1);
  equal((await view(leaf, "links")).rows[0]?.name, "hub");
});

test("dashboard: control characters in names are escaped, and the link's page opens", async (t) => {
  const { hub } = await hubAndLeaf(t, { serverName: "a\u202eb" });
  const [row] = (await view(hub, "links")).rows;
  equal(row?.name, String.raw`a\u202eb`);
  equal((await view(hub, "link", `key=${encodeURIComponent(row.key)}`)).link.name, row.name);
});

test("dashboard: rates survive a counter that restarts", () => {
  const meter = new RateMeter();
  const read = (msgsIn: number, at: number) =>
    meter.read({ msgsIn, msgsOut: 0, bytesIn: 0, bytesOut: 0 }, at)?.msgsIn;
  deepEqual([read(100, 0), read(300, 2000), read(10, 4000)], [undefined, 100, 5]);
});

test(
  "a link whose spool is refused has a warning that names the cause",
  { timeout: 120_000 },
  async (t) => {
    const hub = await start(t, { jetstream: { enabled: true }, leafnodes: { port: -1 } });
    const stream = { name: "T", subjects: ["t"], storage: "memory", max_msgs: 1, discard: "new" };
    await hub.request("$JS.API.STREAM.CREATE.T", JSON.stringify(stream), { timeout: 60_000 });
    const spool = { subjects: "t", store: "memory", confirm: "stream" } as const;
    const leaf = await start(t, { leafnodes: { remotes: [{ url: hub.leafUrl, spool }] } });
    for (const payload of ["stored", "refused"]) leaf.publish("t", payload);
    while (!leaf.spools[0]?.refusal.includes("maximum")) await sleep(5, null, { signal: t.signal });
    const [link] = (await view(leaf, "overview")).status.problems;
    equal(link?.level, "warning");
    match(link.status, /but the spool keeps .*maximum messages exceeded/);
  },
);
