/** `frond.front`: a front without a route to a JetStream member sends its devices away. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { frontConfig, FrontSite, MEMBERS } from "./front-site.ts";
import { HOUR, MINUTE, SECOND } from "./site.ts";
import { run, runUntil } from "./virtual-time.ts";

const { Client } = await import("./client.ts");
const { metrics } = await import("../../../src/monitoring/metrics/metrics.ts");

function frontMetrics(site: FrontSite, name: string): string[] {
  const task = metrics(site.server(name).monitorState(), new URLSearchParams());
  let step = task.next();
  while (step.done !== true) step = task.next();
  const text = [...step.value].join("");
  return [...text.matchAll(/^frond_front_(\w+)\{.*\} (\d+)$/gm)].map((m) => `${m[1]} ${m[2]}`);
}

/** Closes the routes between the front x and the members, and refuses new ones. */
function cutRoutes(site: FrontSite): void {
  site.refuses = (...ends) => ends.includes("x") && ends.some((one) => MEMBERS.includes(one));
  for (const member of MEMBERS) site.line("x", member).reset();
}

async function withDevice(t: TestContext): Promise<FrontSite> {
  const site = await FrontSite.start(t);
  await site.startDevice("pump");
  await run(5 * SECOND);
  equal(site.frontOf("pump"), "x");
  return site;
}

test("a device leaves a front whose routes lead only to another front, and its readings arrive", async (t) => {
  const site = await withDevice(t);
  const seen = new Client(site.server("a")).subscribe("readings");
  deepEqual(frontMetrics(site, "x"), ["cut_off 0", "jetstream_members 3", "paused_links 0"]);
  deepEqual(frontMetrics(site, "a"), []);
  cutRoutes(site);
  await run(29 * SECOND);
  deepEqual([site.frontOf("pump"), site.health("x")], ["x", "ok"]);
  new Client(site.server("pump")).publish("readings", '{"n":1}');
  await run(6 * SECOND);
  deepEqual([site.frontOf("pump"), seen.count], ["y", 1]);
  match(
    site.health("x"),
    /^503 .* no route to a JetStream member for 3\ds.* only to y; no route to .*:6000 \(connection refused/,
  );
  equal(site.health("x", { jsEnabledOnly: true }), "ok");
  equal(site.health("y"), "ok");
  deepEqual(frontMetrics(site, "x"), ["cut_off 1", "jetstream_members 0", "paused_links 0"]);
  equal(site.logged(/ x .*Closing all leafnode connections: this front/).length, 1);

  site.refuses = () => false;
  const { cluster, global, options } = site.server("x").engine;
  ok(await runUntil(() => cluster.members.routesOf(global, options.route).length > 1, 5 * SECOND));
  equal(site.health("x"), "ok");
  await site.startDevice("next");
  await run(SECOND);
  equal(site.frontOf("next"), "x");
});

test("a front that never had a route refuses devices 30 s after its start, without a log line for each", async (t) => {
  const site = new FrontSite(t);
  await site.start("x", frontConfig("x"));
  await site.startDevice("pump", ["x"]);
  await run(29 * SECOND);
  equal(site.frontOf("pump"), "x");
  await run(2 * SECOND);
  const before = site.logged(/ x .*leafnode/i).length;
  await run(20 * MINUTE);
  equal(site.frontOf("pump"), null);
  equal(site.remote("pump").lastFailure?.cause, "closed");
  equal(site.logged(/ x .*leafnode/i).length, before);
  await site.startMember("b");
  await run(8 * SECOND);
  equal(site.frontOf("pump"), "x");
});

test("no link closes while the members restart one after the other", async (t) => {
  const site = await withDevice(t);
  for (const name of MEMBERS) {
    await site.stop(name);
    await run(45 * SECOND);
    await site.startMember(name);
  }
  await run(MINUTE);
  deepEqual([site.frontOf("pump"), site.remote("pump").flaps], ["x", 0]);
});

test("short outages of all routes do not add up", async (t) => {
  const site = await withDevice(t);
  for (let i = 0; i < 3; i++) {
    cutRoutes(site);
    await run(25 * SECOND);
    site.refuses = () => false;
    await run(2 * SECOND);
  }
  equal(site.remote("pump").flaps, 0);
});

test("after all members were down for five minutes, the device returns and delivers", async (t) => {
  const site = await withDevice(t);
  await site.stop(...MEMBERS);
  await run(SECOND);
  new Client(site.server("pump")).publish("readings", '{"n":1}');
  await run(5 * MINUTE);
  equal(site.frontOf("pump"), null);
  for (const name of MEMBERS) await site.startMember(name);
  const seen = new Client(site.server("a")).subscribe("readings");
  await run(10 * SECOND);
  deepEqual([site.health("x"), site.health("y"), seen.count], ["ok", "ok", 1]);
});

test("a device leaves within about a minute if the members drop all of its front's packets", async (t) => {
  const site = await withDevice(t);
  for (const member of MEMBERS) site.line("x", member).isOn = false;
  await run(45 * SECOND);
  equal(site.frontOf("pump"), "x");
  await run(20 * SECOND);
  equal(site.frontOf("pump"), "y");
});

test("the route of another account does not count", async (t) => {
  const site = await withDevice(t);
  const front = site.server("x");
  const { engine } = front;
  site.refuses = (...ends) => ends.includes("x") && !ends.includes("pump");
  for (const link of engine.cluster.members.routesOf(engine.global, engine.options.route))
    front.closeLink(link, "Read Error");
  await run(35 * SECOND);
  match(site.health("x"), /the route of account \$G is missing/);
  equal(site.frontOf("pump"), "y");
  site.refuses = () => false;
  await run(5 * SECOND);
  equal(site.health("x"), "ok");
});

test("a front does not report a member to which only other accounts have a route", async (t) => {
  const site = await withDevice(t);
  const front = site.server("x");
  const { engine } = front;
  const reported = () => front.monitorState().front?.memberNames?.length;
  site.refuses = (...ends) => ends.includes("x") && !ends.includes("pump");
  const member = [...engine.cluster.members].find(({ name }) => name === MEMBERS[0]);
  for (const link of engine.cluster.members.routesOf(engine.global, engine.options.route))
    if (member?.routes.includes(link)) front.closeLink(link, "Read Error");
  await run(35 * SECOND);
  deepEqual([reported(), site.frontOf("pump")], [MEMBERS.length - 1, "x"]);
  site.refuses = () => false;
  await run(5 * SECOND);
  equal(reported(), MEMBERS.length);
});

test("a missing route that no device uses closes no link", async (t) => {
  const site = await withDevice(t);
  const front = site.server("x");
  const { engine } = front;
  site.refuses = (...ends) => ends.includes("x") && !ends.includes("pump");
  const used = engine.cluster.members.routesOf(engine.global, engine.options.route);
  for (const { routes } of engine.cluster.members)
    for (const link of routes) if (!used.includes(link)) front.closeLink(link, "Read Error");
  await run(2 * MINUTE);
  deepEqual([site.health("x"), site.remote("pump").flaps], ["ok", 0]);
});

test("a login that is in progress ends with the links", async (t) => {
  const site = await FrontSite.start(t);
  cutRoutes(site);
  await run(25 * SECOND);
  void site.dialLeafPort("x");
  const leaves = () => [...site.server("x").engine.links.values()].filter(({ leaf }) => leaf);
  await run(2 * SECOND);
  equal(leaves().length, 1);
  await run(5 * SECOND);
  equal(leaves().length, 0);
});

test("a reload turns the rule on and off", async (t) => {
  const site = new FrontSite(t);
  await site.start("x", frontConfig("x", ""));
  await site.startDevice("pump", ["x"]);
  await run(2 * MINUTE);
  await site.reload("x", frontConfig("x"));
  await run(20 * SECOND);
  await site.reload("x", frontConfig("x"));
  await run(9 * SECOND);
  equal(site.remote("pump").flaps, 0);
  await run(2 * SECOND);
  equal(site.frontOf("pump"), null);
  await site.reload("x", frontConfig("x", ""));
  equal(site.health("x"), "ok");
  await run(2 * MINUTE);
  deepEqual([site.frontOf("pump"), site.remote("pump").flaps], ["x", 1]);
});

test("setting the system clock neither shortens nor extends the 30 s", async (t) => {
  const site = await withDevice(t);
  const { now } = Date;
  let step = HOUR;
  cutRoutes(site);
  await run(5 * SECOND);
  t.mock.method(Date, "now", () => now() + step);
  await run(20 * SECOND);
  equal(site.health("x"), "ok");
  step = -HOUR;
  await run(7 * SECOND);
  match(site.health("x"), /^503/);
});

test("a front without a cluster block says so, and a server with JetStream ignores the key", async (t) => {
  const site = new FrontSite(t);
  const key = 'server_metadata { "frond.front": "true" }';
  await site.start("x", `${key}\nleafnodes { port: 7003 }`);
  await site.start("y", `${key}\nserver_name: y\nleafnodes { port: 7004 }\njetstream {}`);
  await site.startDevice("pump");
  await run(MINUTE);
  match(site.health("x"), /^503 .*no cluster port/);
  deepEqual([site.health("y"), site.frontOf("pump")], ["ok", "y"]);
});
