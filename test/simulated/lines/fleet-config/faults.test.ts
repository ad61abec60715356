/** Outages, power cuts, full disks and reloads during a configuration change. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { finished, MINUTE, SECOND } from "../fleet-site.ts";
import { run } from "../virtual-time.ts";
import { watchWrites } from "./files.ts";
import { configText, ManagedSite, OTHER_KEY, sign, SPOOL } from "./site.ts";

const MOVE = sign(1, { hosts: ["new"] }, { "ca2.pem": "second" });
const MOVED = {
  "device.conf": `${configText({ hosts: ["new"] })}# serial: 1\n`,
  "ca.pem": "first",
  "ca2.pem": "second",
};

async function hasMoved(managed: ManagedSite, id: string): Promise<void> {
  match(await managed.outcome(id), /^done/);
  deepEqual(managed.files, MOVED);
  deepEqual(await managed.listed(), [1, "tls://new:7422"]);
}

for (let delay = 50; delay < 2000; delay += 250) {
  test(`a change survives a power cut ${delay} ms after it was sent`, async (t) => {
    const managed = await ManagedSite.online(t, { seed: delay });
    const id = await managed.send(MOVE, { attempts: 2 });
    await run(delay);
    await managed.cutPower();
    await managed.site.wake();
    await hasMoved(managed, id);
  });
}

test("a power cut between the reload and the rename starts the old configuration", async (t) => {
  const managed = await ManagedSite.online(t);
  const [before, id] = [managed.files, await managed.send(MOVE)];
  const paused: ((error: Error) => void)[] = [];
  managed.onApplied = () => paused.length > 0 || new Promise((_, fail) => void paused.push(fail));
  await managed.site.until("the reload", () => paused.length > 0, MINUTE);
  await managed.cutPower();
  await managed.site.wake();
  deepEqual(managed.files, before);
  paused[0]?.(new Error("no power"));
  await hasMoved(managed, id);
});

test("a power cut between the rename and the answer ends as done, even in the last attempt", async (t) => {
  const managed = await ManagedSite.online(t);
  const id = await managed.send(MOVE, { attempts: 1 });
  await managed.site.until(
    "the rename",
    () => managed.files["device.conf"] === MOVED["device.conf"],
    MINUTE,
  );
  await managed.cutPower();
  await managed.site.wake();
  await hasMoved(managed, id);
});

test("each crash costs an attempt, and the last leaves no file behind", async (t) => {
  const managed = await ManagedSite.online(t);
  const [before, id] = [managed.files, await managed.send(MOVE, { attempts: 2 })];
  for (let i = 0; i < 2; i++) {
    await managed.proving();
    await managed.cutPower();
    await managed.site.wake();
  }
  match(await managed.outcome(id), /^failed/);
  deepEqual(managed.files, before);
});

test("orderly stops, resets and silent outages cost no attempt", async (t) => {
  const managed = await ManagedSite.online(t);
  const [{ site }, id] = [managed, await managed.send(MOVE, { attempts: 1 })];
  await managed.proving();
  await site.stopDevice();
  await site.wake();
  await managed.proving();
  site.line.reset();
  await run(200);
  for (const outage of [10 * MINUTE, 30 * SECOND]) {
    await managed.proving();
    site.line.isOn = false;
    await run(outage);
    site.line.isOn = true;
  }
  await hasMoved(managed, id);
});

test("a change whose proof ends the link is tried ever less often, and gives way to a later one", async (t) => {
  const managed = await ManagedSite.online(t);
  const { site } = managed;
  let tries = 0;
  managed.routes.set("fatal", () => {
    tries++;
    site.line.reset();
    return Promise.reject(new Error("connection reset"));
  });
  const first = await managed.send(sign(1, { hosts: ["fatal"] }));
  await managed.send("unsigned");
  await run(20 * MINUTE);
  ok(tries > 3 && tries < 20, `${tries} tries`);
  const problem = async () =>
    (await finished(site.manager.list())).devices[0]?.problems.find(
      ({ code }) => code === "change_waiting",
    );
  match((await problem())?.text ?? "", /configuration change, because the link ended/);
  site.subscribe();
  site.send("valve", "close");
  deepEqual(await site.received(1), ["valve close"]);
  const second = await managed.send(MOVE);
  match(await managed.outcome(first), /^failed: the link ended .* later change/);
  await hasMoved(managed, second);
  equal(await problem(), undefined);
});

test("a committed change stays through an outage and a restart", async (t) => {
  const managed = await ManagedSite.online(t);
  const [{ site }, id] = [managed, await managed.send(MOVE)];
  managed.onApplied = () => managed.routes.set("new", () => Promise.reject(new Error("down")));
  await run(10 * MINUTE);
  await managed.cutPower();
  await site.startDevice();
  await run(10 * MINUTE);
  equal(site.device.remotes.all[0]?.wasEverUp, false);
  managed.routes.delete("new");
  await hasMoved(managed, id);
});

test("a full disk at any write up to the rename fails the change, and keeps the old configuration", async (t) => {
  const managed = await ManagedSite.online(t);
  const before = managed.files;
  const fault = { countdown: 0, call: "" };
  t.after(
    watchWrites((call) => {
      if (--fault.countdown !== 0) return;
      fault.call = call;
      throw new Error("ENOSPC: no space left on device");
    }),
  );
  for (let step = 1; fault.call !== "renameSync"; step++) {
    fault.countdown = step;
    match(await managed.outcome(await managed.send(MOVE)), /^failed: .*no space left/);
    deepEqual(managed.files, before);
    deepEqual(await managed.listed(), [0, "tls://old:7422"]);
  }
  await hasMoved(managed, await managed.send(MOVE));
});

test("a device keeps its advertised address if the rename fails", async (t) => {
  const top = `store_dir: "${directory()}"`;
  const managed = await ManagedSite.online(t, {}, { top });
  managed.site.device.remotes.all[0]?.discovered(["moved:7422"], false);
  managed.routes.set("old", () => Promise.reject(new Error("retired")));
  managed.site.line.reset();
  await run(MINUTE);
  t.after(
    watchWrites((call, path) => {
      if (call === "renameSync" && String(path).endsWith(".next")) throw new Error("EIO");
    }),
  );
  match(
    await managed.outcome(await managed.send(sign(1, { top, hosts: ["new"] }))),
    /^failed: EIO/,
  );
  deepEqual(await managed.listed(), [0, "tls://moved:7422"]);
});

test("a change is done only when its rename is synced", async (t) => {
  const managed = await ManagedSite.online(t);
  const id = await managed.send(MOVE);
  await managed.proving();
  const repair = watchWrites((call) => {
    if (call === "fsyncSync") throw new Error("EIO");
  });
  await run(20 * SECOND).finally(repair);
  equal((await managed.site.result(id)).data, undefined);
  await hasMoved(managed, id);
});

for (const line of ["", "max_connections: 77"]) {
  test(`a reload during a proof, ${line === "" ? "without" : "with"} an edit, loses neither change`, async (t) => {
    const managed = await ManagedSite.online(t);
    const id = await managed.send(MOVE, { attempts: 1 });
    await managed.proving();
    await managed.reload(line);
    equal(managed.site.device.remotes.all[0]?.currentUrl.host, "old");
    await hasMoved(managed, id);
    equal(managed.site.device.options.maxConnections === 77, line !== "");
  });
}

test("a reload that removes the signing key during a proof stops the change", async (t) => {
  const managed = await ManagedSite.online(t);
  const id = await managed.send(MOVE);
  for (const keys of [[], [OTHER_KEY]]) {
    managed.files = { ...managed.files, "device.conf": configText() };
    await managed.reload();
    await managed.proving();
    managed.files = { ...managed.files, "device.conf": configText({ keys }) };
    await managed.reload();
    await run(MINUTE);
    deepEqual(managed.files, { "device.conf": configText({ keys }), "ca.pem": "first" });
  }
  match(await managed.outcome(id), /^failed: .*matches no key/);
});

test("a backlog that outgrows a new limit during the proof stops the change", async (t) => {
  const managed = await ManagedSite.online(t);
  const id = await managed.send(sign(1, { spool: `${SPOOL}, max_msgs: 10` }));
  await managed.proving();
  for (let i = 0; i < 11; i++) managed.site.program.publish("telemetry.pump.level", `${i}`);
  match(await managed.outcome(id), /^failed: .*max_msgs/);
});

test("a link that may not receive receipts makes no second login, and reports the reason", async (t) => {
  const managed = await ManagedSite.online(t, {}, { remote: 'deny_imports: ["_INBOX.>"]' });
  let logins = 0;
  managed.routes.set("new", () => Promise.reject(new Error(`login ${++logins}`)));
  await managed.send(MOVE);
  await run(20 * MINUTE);
  const [row] = (await finished(managed.site.manager.list())).devices;
  match(row?.problems.map(({ text }) => text).join() ?? "", /may not receive receipts/);
  equal(logins, 0);
});

test("a change may raise a limit that the backlog still exceeds with discard: new", async (t) => {
  const managed = await ManagedSite.online(t);
  const limited = (limit: number) => ({ spool: `${SPOOL}, discard: new, max_msgs: ${limit}` });
  for (let i = 0; i < 30; i++) managed.site.program.publish("telemetry.pump.level", `${i}`);
  await run(SECOND);
  managed.files = { ...managed.files, "device.conf": configText(limited(10)) };
  await managed.reload();
  await managed.accepts(sign(1, limited(20)));
});
