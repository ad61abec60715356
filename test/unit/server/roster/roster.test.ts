/** Which leaf nodes a hub remembers, what it knows of them, and where it shows them. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { deviceStatus } from "../../../../src/monitoring/roster/device-status.ts";
import { samplesOf } from "../../../support/prometheus.ts";
import { dialWebSocket, makeCertificate, start, until } from "../peers.ts";
import { isMesh, member } from "../routes/members.ts";
import { get, LEAFNODES, logIn, startHub, states, untilStates, visit } from "./devices.ts";

const users = (...names: string[]) => names.map((user) => ({ user, password: "p" }));

test("a device that has left is named by the library, /linkz, /fleetz and /metrics", async (t) => {
  const spools = [{ user: "b", subjects: ["cmd.b"], store: "memory" as const }];
  const { server: hub } = await startHub(t, {
    authorization: { users: users("a", "b") },
    leafnodes: { ...LEAFNODES, spools },
  });
  await logIn(hub, { name: "pump-1", user: "a", pass: "p" });
  for (let i = 0; i < 3; i++) {
    const device = await logIn(hub, { name: "pump-2", user: "b", pass: "p" });
    await device.send("LMSG x 5\r\nhello\r\n");
    await device.leave();
  }
  hub.publish("cmd.b", "stop");
  await hub.flush();

  const [gone, ...others] = await hub.fleet.list({ online: false });
  ok(gone && others.length === 0);
  const { name, login, ip, version, reconnects, inMsgs, inBytes, closeReason, spool } = gone;
  deepEqual(
    [name, login, ip, version, reconnects, inMsgs, inBytes, closeReason, spool?.msgs],
    ["pump-2", "b", "127.0.0.1", "2.11.4", 2, 3, 15, "Client Closed", 1],
  );
  ok(gone.firstSeen <= gone.lastSeen);

  const linkz = await get(hub, "/linkz");
  deepEqual([linkz.up, linkz.down, linkz.accepted.length], [0, 0, 1]);
  deepEqual(linkz.devices, { online: 1, offline: 1, transient: 0 });
  deepEqual(linkz.offline, (await get(hub, "/fleetz?state=offline")).devices);
  equal(linkz.offline[0].name, "pump-2");
  deepEqual((await get(hub, "/fleetz?acc=other")).devices, []);
  equal((await fetch(`${hub.monitoringUrl}/fleetz?state=dead`)).status, 400);

  const samples = samplesOf(await (await fetch(`${hub.monitoringUrl}/metrics`)).text());
  deepEqual(
    samples.named("frond_device_up").map(({ labels, value }) => [labels["name"], value]),
    [
      ["pump-1", 1],
      ["pump-2", 0],
    ],
  );
  const { problems, links } = await get(hub, "/ui/api/status");
  deepEqual([links.up, links.down, problems[0].name, problems[0].spool.msgs], [1, 1, "pump-2", 1]);
});

test("a link that replaces a dead one keeps the device online", async (t) => {
  const { server: hub } = await startHub(t);
  await logIn(hub, { name: "pump" });
  const second = await logIn(hub, { name: "pump" });
  const further = await logIn(hub, { name: "pump", remote_account: "B" });
  await second.leave();
  const [pump] = await hub.fleet.list();
  deepEqual([pump?.online, pump?.reconnects], [true, 1]);
  await further.leave();
  deepEqual(await states(hub), ["pump offline"]);
});

test("a login names a device without a server_name, and a token does not", async (t) => {
  const { server: hub } = await startHub(t, { authorization: { users: users("pump") } });
  for (let i = 0; i < 3; i++) await visit(hub, { user: "pump", pass: "p" });
  deepEqual(await states(hub), ["pump offline"]);

  const { server: shared } = await startHub(t, { authorization: { token: "s3cret" } });
  await visit(shared, { auth_token: "s3cret" });
  await visit(shared, { auth_token: "s3cret", name: "named" });
  deepEqual(await states(shared), ["named offline"]);
  ok(!JSON.stringify(await get(shared, "/fleetz")).includes("s3cret"));
});

test("tabs and nameless leaf nodes are counted while connected, and then forgotten", async (t) => {
  const { server: hub } = await startHub(t, { websocket: { port: -1, noTls: true } });
  const nameless = await logIn(hub);
  await visit(hub, { name: "pump-check", server_id: "NPUMP-check" });
  const tabs = [
    ["user-1", { origin: "https://app.example" }],
    ["kiosk~2", {}],
    ["device", {}],
  ] as const;
  for (const [name, options] of tabs) {
    const tab = dialWebSocket(t, `${hub.websocketUrl}/leafnode`, options);
    tab.send(`CONNECT ${JSON.stringify({ name, server_id: `N${name}` })}\r\nPING\r\n`);
    await tab.until(/PONG/);
  }
  deepEqual((await get(hub, "/linkz")).devices, { online: 1, offline: 0, transient: 3 });
  await nameless.leave();
  const { inner } = hub;
  for (const link of inner.engine.links.values()) if (link.leaf) inner.closeLink(link, "Kicked");
  await untilStates(hub, "device offline");
  equal((await get(hub, "/fleetz")).transient, 0);
});

for (const logins of [
  ["a", "b"],
  ["a", "a"],
]) {
  test(`changing names evict only their own login's entries (beside ${logins.join()})`, async (t) => {
    const { server: hub, log } = await startHub(t, {
      accounts: { A: { users: users("a", "b", "new", "churn") }, B: { users: users("other") } },
      leafnodes: { ...LEAFNODES, maxRosterSize: 8000 },
    });
    for (const [i, user] of logins.entries())
      await visit(hub, { name: `pump-${i}`, user, pass: "p" });
    await visit(hub, { name: "elsewhere", user: "other", pass: "p" });
    for (let i = 0; i < 40; i++) await visit(hub, { name: `pod-${i}`, user: "churn", pass: "p" });
    await visit(hub, { name: "pump-new", user: "new", pass: "p" });
    const names = (await hub.fleet.list()).map(({ name }) => name);
    deepEqual(names.filter((name) => !name.startsWith("pod")).sort(), [
      "elsewhere",
      "pump-0",
      "pump-1",
      "pump-new",
    ]);
    ok(names.length > 10 && names.length <= 20, names.join());
    match(log.join("\n"), /reached max_roster_size/);
  });
}

test("a few long names do not evict the many devices of a shared login", async (t) => {
  const { server: hub } = await startHub(t, {
    authorization: { users: users("fleet", "churn") },
    leafnodes: { ...LEAFNODES, maxRosterSize: 12_000 },
  });
  for (let i = 0; i < 10; i++) await visit(hub, { name: `pump-${i}`, user: "fleet", pass: "p" });
  for (let i = 0; i < 10; i++)
    await visit(hub, { name: `${i}`.padEnd(1000, "x"), user: "churn", pass: "p" });
  equal((await hub.fleet.list()).filter(({ login }) => login === "fleet").length, 10);
});

test("a full roster keeps its online devices, and still accepts new links", async (t) => {
  const { server: hub } = await startHub(t, { leafnodes: { ...LEAFNODES, maxRosterSize: 1000 } });
  for (const name of ["a", "b", "c"]) await logIn(hub, { name });
  deepEqual((await get(hub, "/linkz")).devices, { online: 2, offline: 0, transient: 1 });
});

test("only an offline device can be forgotten, and it returns with its next login", async (t) => {
  const { server: hub } = await startHub(t);
  const pump = await logIn(hub, { name: "pump" });
  equal(await hub.fleet.forget("pump"), false);
  await pump.leave();
  equal(await hub.fleet.forget("pump", { account: "other" }), false);
  equal(await hub.fleet.forget("pump"), true);
  deepEqual(await states(hub), []);
  await logIn(hub, { name: "pump" });
  equal((await hub.fleet.list())[0]?.reconnects, 0);
});

test("the roster has the expiry of a device's certificate", async (t) => {
  const certificate = makeCertificate();
  const tls = { ...certificate, caFile: certificate.certFile };
  const { server: hub } = await startHub(t, {
    leafnodes: { ...LEAFNODES, tls: { ...tls, verify: true } },
  });
  const remotes = [{ url: hub.leafUrl.replace("127.0.0.1", "localhost"), tls }];
  await start(t, { serverName: "pump", leafnodes: { remotes } });
  await untilStates(hub, "pump online");
  const expires = Date.parse(new X509Certificate(readFileSync(certificate.certFile)).validTo);
  const [entry] = (await get(hub, "/fleetz")).devices;
  equal(Date.parse(entry.cert_expires), expires);
  const { level, text } = deviceStatus(entry, new Date(expires - 3 * 86_400_000).toISOString());
  equal(level, "warning");
  match(text, /but its certificate expires in 3 d$/);
});

test("a device that has moved to another member is online until it leaves that one", async (t) => {
  const options = { httpPort: -1, leafnodes: LEAFNODES, authorization: { users: users("u", "v") } };
  const one = await member(t, "n1", [], options);
  const two = await member(t, "n2", [one], options);
  await isMesh(one, two);
  await until("the other roster", () => one.server.inner.roster.otherHubs.length === 1);
  const logins = [
    { name: "pump", user: "u", pass: "p" },
    { user: "v", pass: "p" },
  ];
  for (const login of logins) await visit(one.server, login);
  const pump = await logIn(two.server, logins[0]);
  await logIn(two.server, logins[1]);
  await until("the move", async () => (await get(one.server, "/linkz")).offline.length === 0);
  equal((await one.server.fleet.list())[0]?.server, "n2");
  equal(await one.server.fleet.forget("pump"), false);

  await pump.leave();
  await untilStates(one.server, "pump offline", "v online");
  const { offline, now } = await get(one.server, "/linkz");
  match(deviceStatus(offline[0], now).text, /last seen at n2$/);
  await two.server.stop();
  await untilStates(one.server, "pump offline", "v offline");
});

test("the dashboard names the offline devices of another member", async (t) => {
  const options = { httpPort: -1, leafnodes: LEAFNODES };
  const one = await member(t, "n1", [], options);
  const two = await member(t, "n2", [one], options);
  await isMesh(one, two);
  await visit(two.server, { name: "pump" });
  const problem = await until("the other member's answer", async () => {
    const { rows } = await get(one.server, "/ui/api/servers");
    return rows[0].problems[0] ?? null;
  });
  equal(problem.name, "pump");
  match(problem.status, /^Offline for .*: disconnected$/);
});

test("the spool that a moved device has left behind is no link that is down", async (t) => {
  const spools = [{ user: "*", subjects: ["cmd.{{name()}}"], store: "memory" as const }];
  const options = {
    httpPort: -1,
    leafnodes: { ...LEAFNODES, spools },
    authorization: { users: users("idle", "busy") },
  };
  const one = await member(t, "n1", [], options);
  const two = await member(t, "n2", [one], options);
  await isMesh(one, two);
  for (const user of ["idle", "busy"]) {
    await visit(one.server, { user, pass: "p" });
    await logIn(two.server, { user, pass: "p" });
  }
  one.server.publish("cmd.busy", "stop");
  await one.server.flush();
  await untilStates(one.server, "busy online", "idle online");
  const { links, problems } = await get(one.server, "/ui/api/status");
  deepEqual(
    [links.down, links.warning, problems[0].status.split(". ")[0]],
    [0, 1, "Connected to n2, but its spool is here"],
  );
});
