/** One entry with `user: "*"` gives each device a spool of its own. */
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { existsSync, readdirSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { writeRequest } from "../../../../src/server/roster/roster-folder.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { Key } from "../../auth/fixtures.ts";
import { userToken } from "../../auth/tokens.ts";
import { issue, saved } from "../../transports/x509.ts";
import { Operator } from "../../server/operators.ts";
import { logged, start, until } from "../../server/peers.ts";
import { Hub, LEAFNODES, logIn, TEMPLATE } from "../../server/spool/fleet.ts";

test("a device has a spool from its first login on, also after a restart", async (t) => {
  const hub = await Hub.start(t);
  await hub.command("a", "too early");
  await hub.visit("a", "b");
  await hub.command("a", "1");
  await hub.restart();
  await hub.command("a", "2");
  await hub.command("b", "3");
  await hub.command("c", "never seen");
  deepEqual(hub.waiting, { "user a": 2, "user b": 1 });
  deepEqual(await (await hub.logIn("a")).bodies(2), ["1", "2"]);
  deepEqual(await (await hub.logIn("b")).bodies(1), ["3"]);
  await until("empty spools", () => hub.server.spools.every(({ msgs }) => msgs === 0));
});

test("the spools follow a new store_dir", async (t) => {
  const hub = await Hub.start(t);
  await hub.visit("a");
  await hub.command("a", "1");
  await hub.restart(hub.options([{ ...TEMPLATE, dir: directory() }]));
  deepEqual(hub.waiting, { "user a": 1 });
});

test("an explicit entry wins over the template", async (t) => {
  const hub = await Hub.start(t, [
    TEMPLATE,
    { user: "a", subjects: ["commands.{{name()}}.stop"] },
    { name: "site", subjects: ["commands.site.>"] },
    { user: "c", linger: 5 },
  ]);
  await hub.visit("a", "c");
  await (await hub.logIn("b", { name: "site" })).leave();
  hub.server.publish("commands.a.stop", "1");
  for (const user of ["a", "b", "c", "site"]) await hub.command(user, "2");
  deepEqual(hub.waiting, { "user a": 1, "leaf site": 1 });
});

test("a reload moves a backlog between the template and an explicit entry", async (t) => {
  const hub = await Hub.start(t, []);
  const device = await hub.logIn("a");
  await hub.reload([TEMPLATE]);
  await device.leave();
  await hub.command("a", "1");
  const explicit = { user: "a", subjects: ["commands.a.>"] };
  for (const [i, spools] of [[TEMPLATE, explicit], [explicit], [TEMPLATE]].entries()) {
    await hub.reload(spools);
    await hub.command("a", String(i + 2));
  }
  await hub.reload([]);
  deepEqual(hub.waiting, {});
  await hub.reload([{ ...TEMPLATE, subjects: ["commands.{{name()}}.stop"] }]);
  await hub.command("a", "no longer spooled");
  deepEqual(await (await hub.logIn("a")).bodies(4), ["1", "2", "3", "4"]);
  equal(readdirSync(dirname(hub.spool("a").path)).filter((one) => /user/.test(one)).length, 1);
});

test("a refused reload keeps the template", async (t) => {
  const hub = await Hub.start(t);
  await hub.visit("a");
  await hub.command("a", "1");
  await rejects(hub.reload([{ ...TEMPLATE, store: "memory" }]), /only while it is empty/);
  await hub.visit("b");
  await hub.command("b", "2");
  deepEqual(hub.waiting, { "user a": 1, "user b": 1 });
  ok(hub.spool("b").path.startsWith(hub.storeDir));
});

test("a name that is not one token gets no spool", async (t) => {
  const hostile = ["*", ">", "a.set", "a b", "../a", "a\nb", "x".repeat(256)];
  const hub = await Hub.start(t, [TEMPLATE], ["a", ...hostile]);
  await hub.visit("a", ...hostile);
  await hub.command("a", "1");
  deepEqual(hub.waiting, { "user a": 1 });
  equal(hub.log.filter((line) => /gets no spool: .* cannot stand for/.test(line)).length, 7);
});

test("similar names keep their own folders, even if spool.json is lost", async (t) => {
  const long = "x".repeat(100);
  const names = ["a/b", "a_b", "A_B", "aäb", `${long}1`, `${long}2`];
  const hub = await Hub.start(t, [TEMPLATE], names);
  await hub.visit(...names);
  for (const name of names) await hub.command(name, `for ${name}`);
  const paths = hub.server.spools.map(({ path }) => path);
  await hub.server.stop();
  for (const path of paths) {
    equal(dirname(path), join(hub.storeDir, "spool"));
    rmSync(join(path, "spool.json"));
  }
  await hub.restart();
  for (const name of names.toReversed())
    deepEqual(await (await hub.logIn(name)).bodies(1), [`for ${name}`]);
});

test("max_total_bytes evicts from the largest spool, and counts it", async (t) => {
  const hub = await Hub.start(t, [{ ...TEMPLATE, maxTotalBytes: 20_000 }]);
  const total = () => hub.server.spools.reduce((sum, { bytes }) => sum + bytes, 0);
  await hub.visit("a", "b", "c");
  await hub.command("b", "1", "2");
  await hub.command("a", ...Array.from({ length: 100 }, (_, i) => String(i).padEnd(1000)));
  await hub.command("c", "x".repeat(3000));
  ok(total() <= 20_000 && total() > 18_000, `${total()} bytes`);
  const a = hub.spool("a");
  deepEqual(hub.waiting, { "user a": 100 - a.discarded.maxBytes, "user b": 2, "user c": 1 });
  equal(Number(Buffer.from(a.peek()[0]?.payload ?? "")), a.discarded.maxBytes);
  match(hub.log.join("\n"), /Discarding messages from the spool for user a: max_total_bytes/);
  await hub.restart(hub.options([{ ...TEMPLATE, maxTotalBytes: 8000 }]));
  ok(total() <= 8000 && hub.spool("b").msgs === 2);
});

test("with discard: new, max_total_bytes refuses messages until a spool is delivered", async (t) => {
  const hub = await Hub.start(t, [{ ...TEMPLATE, maxTotalBytes: 2500, discard: "new" }]);
  const body = "x".repeat(1000);
  await hub.visit("a", "b");
  await hub.command("a", body, body);
  await hub.command("b", body);
  deepEqual([hub.waiting, hub.spool("b").discarded.maxBytes], [{ "user a": 2, "user b": 0 }, 1]);
  await hub.logIn("a");
  await until("the delivery", () => hub.spool("a").msgs === 0);
  await hub.command("b", body);
  equal(hub.spool("b").msgs, 1);
});

test("max_devices limits new spools, and forgetting a device makes room", async (t) => {
  const hub = await Hub.start(t, [{ ...TEMPLATE, maxDevices: 2 }]);
  await hub.visit("a", "b", "c");
  await hub.command("a", "1", "2");
  deepEqual(hub.waiting, { "user a": 2, "user b": 0 });
  match(hub.log.join("\n"), /max_devices of 2 is reached/);
  const { path } = hub.spool("a");
  equal((await hub.server.inner.roster.forget("a", "")).discarded, 2);
  equal(existsSync(path), false);
  await hub.visit("c");
  await hub.restart();
  deepEqual(hub.waiting, { "user b": 0, "user c": 0 });
});

test("forgetting a device keeps the spool of its replacement and of an explicit entry", async (t) => {
  const hub = await Hub.start(t, [TEMPLATE, { user: "b", subjects: ["commands.b.>"] }]);
  for (const name of ["old", "new"]) await (await hub.logIn("a", { name })).leave();
  await hub.visit("b");
  for (const user of ["a", "b"]) await hub.command(user, "1");
  for (const name of ["old", "b"]) equal(await hub.server.fleet.forget(name), true);
  deepEqual(hub.waiting, { "user a": 1, "user b": 1 });
});

test("the spool of a login that no listed device has is forgotten by that login", async (t) => {
  const hub = await Hub.start(t);
  for (const user of ["a", "b"]) await (await hub.logIn(user, { name: "pump" })).leave();
  for (const user of ["a", "b"]) await hub.command(user, "1");
  const { roster } = hub.server.inner;
  deepEqual(await roster.forget("b", ""), { forgotten: 0, online: 0, discarded: 0 });
  deepEqual(await roster.forget("a", "other"), { forgotten: 0, online: 0, discarded: 0 });
  deepEqual(await roster.forget("a", ""), { forgotten: 1, online: 0, discarded: 1 });
  await hub.restart();
  deepEqual(hub.waiting, { "user b": 1 });
});

test("a request that waits for the hub's start deletes the spool too", async (t) => {
  const hub = await Hub.start(t);
  await hub.visit("a", "b");
  await hub.command("a", "1");
  await hub.server.stop();
  writeRequest(join(hub.storeDir, "roster"), "a", "");
  await hub.restart();
  deepEqual(hub.waiting, { "user b": 0 });
  match(hub.log.join("\n"), /Deleted the spool for user a: 1 messages/);
});

test("a device that logs in while its spool is being deleted gets a new one", async (t) => {
  const hub = await Hub.start(t);
  await hub.visit("a");
  await hub.command("a", "discarded");
  const spool = hub.server.inner.spools.service?.active[0]?.spool;
  ok(spool !== undefined);
  const close = spool.close.bind(spool);
  const closing = new Promise<() => void>((resolve) => {
    spool.close = (done) => resolve(() => close(done));
  });
  const forgotten = hub.server.fleet.forget("a");
  const finish = await closing;
  const device = await hub.logIn("a");
  finish();
  await forgotten;
  await device.leave();
  await hub.command("a", "1");
  await hub.restart();
  deepEqual(await (await hub.logIn("a")).bodies(1), ["1"]);
});

test("of two links with one login, the older gets the spool when the newer closes", async (t) => {
  const hub = await Hub.start(t);
  const older = await hub.logIn("a");
  await (await hub.logIn("a")).leave();
  await hub.command("a", "1");
  deepEqual(await older.bodies(1), ["1"]);
  await until("the confirmation", () => hub.spool("a").msgs === 0);
});

test("a link that only checks its permissions leaves the spool to the device's link", async (t) => {
  const hub = await Hub.start(t);
  await hub.logIn("a");
  const linked = hub.server.inner.spools.service?.active[0];
  const id = linked?.link?.leaf?.remoteId;
  ok(id !== undefined);
  await hub.logIn("a", { server_id: `${id}-check`, name: `${id}-check` });
  equal(linked?.link?.leaf?.remoteId, id);
});

test("a JWT's name selects the spool within its account, also with a renewed key", async (t) => {
  const operator = new Operator();
  const [one, two, victim] = [operator.account(), operator.account(), new Key("user")];
  const explicit = { user: victim.public, account: one.public, subjects: ["secret"] };
  const leafnodes = { ...LEAFNODES, spools: [TEMPLATE, explicit] };
  const { server } = await operator.start(t, { storeDir: directory(), leafnodes });
  const device = (account: Key, name: string) => {
    const key = new Key("user");
    const jwt = userToken(account, key.public, {}, { name });
    return logIn(server, { jwt }, (nonce) => ({ sig: key.sign(nonce) }));
  };
  for (const account of [one, two, operator.system]) await (await device(account, "pump")).leave();
  await device(one, victim.public);
  server.publish("commands.pump.set", "1", { account: one.public });
  server.publish("secret", "2", { account: one.public });
  await server.flush();
  deepEqual(
    server.spools.map(({ account, peer, msgs }) => [account, peer, msgs]),
    [
      [one.public, `user ${victim.public}`, 1],
      [one.public, "user pump", 1],
      [two.public, "user pump", 0],
    ],
  );
  ok(server.inner.spools.service?.active.every(({ link }) => link === null));
  deepEqual(await (await device(one, "pump")).bodies(1), ["1"]);
});

test("the identity of a mapped certificate selects the spool", async (t) => {
  const [folder, ca] = [directory(), issue({ subject: "/CN=ca" })];
  const tlsOf = (name: string, altName: string) => ({
    ...saved(issue({ subject: `/CN=${name}`, altNames: [altName], issuer: ca }), folder, name),
    caFile: saved(ca, folder, "ca").certFile,
    timeout: 120_000,
  });
  const { server: hub, log } = await start(t, {
    storeDir: directory(),
    leafnodes: {
      ...LEAFNODES,
      tls: { ...tlsOf("hub", "IP:127.0.0.1"), verifyAndMap: true },
      authorization: { timeout: 600_000, users: [{ user: "pump-1" }, { user: "pump-2" }] },
      spools: [TEMPLATE],
    },
  });
  const url = `tls://pump-2:@127.0.0.1:${new URL(hub.leafUrl).port}`;
  await start(t, { leafnodes: { remotes: [{ url, tls: tlsOf("device", "DNS:pump-1") }] } });
  await logged(log, /Opened the spool|gets no spool|connection closed/);
  deepEqual(
    hub.spools.map(({ peer }) => peer),
    ["user pump-1"],
    log.join("\n"),
  );
});

test("only a template takes the limits for all devices", async (t) => {
  const spools = [{ user: "a", subjects: ["a"], maxDevices: 1 }];
  await rejects(start(t, { leafnodes: { spools } }), /apply only to a template/);
});
