/** A spool without work is not run, whether its device is away or connected. */
import { deepEqual, equal } from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { NodeDisk } from "../../../../src/storage/node/index.ts";
import { until } from "../../server/peers.ts";
import { Hub, TEMPLATE } from "../../server/spool/fleet.ts";

test("traffic runs only the spool that it is for", async (t) => {
  const hub = await Hub.start(t, [{ ...TEMPLATE, store: "memory" }]);
  await hub.visit("a", "b");
  await hub.logIn("c");
  await hub.command("a", "waits");
  const { engine, spools } = hub.server.inner;
  const runs = spools.service?.active.map((linked) => t.mock.method(linked, "run").mock) ?? [];
  // Nothing is awaited, so that no timer fires in between.
  const countRuns = (subject: string) => {
    for (const mock of runs) mock.resetCalls();
    for (let i = 0; i < 10; i++) {
      const port = spools.service?.active[0]?.host.port;
      hub.server.inner.drive(() => {
        port?.publish(
          port.own(engine.account("$G")),
          port.frame({ subject, reply: "", header: null, payload: new Uint8Array(1) }),
        );
      });
    }
    return runs.map((mock) => mock.callCount() > 0);
  };
  countRuns("other");
  deepEqual(countRuns("other"), [false, false, false]);
  deepEqual(countRuns("commands.b.set"), [false, true, false]);
});

test("a message expires while nothing else happens", async (t) => {
  const hub = await Hub.start(t, [{ ...TEMPLATE, maxAge: 50 }]);
  await hub.visit("a");
  await hub.command("a", "1");
  await until("the expiry", () => hub.spool("a").msgs === 0);
  equal(hub.spool("a").discarded.maxAge, 1);
});

test("a request to purge reaches one spool among many", async (t) => {
  const users = Array.from({ length: 40 }, (_, i) => `d${i}`);
  const hub = await Hub.start(t, [TEMPLATE], users);
  await Promise.all(users.map((user) => hub.visit(user)));
  for (const user of users) await hub.command(user, "1");
  const { path } = hub.spool("d39");
  writeFileSync(join(path, "purge"), ">");
  writeFileSync(join(dirname(path), "purge"), "");
  await until("the purge", () => hub.spool("d39").msgs === 0);
  deepEqual(
    users.filter((user) => hub.spool(user).msgs === 0),
    ["d39"],
  );
});

test("a stop syncs only the spools that have had messages", async (t) => {
  const hub = await Hub.start(t);
  await hub.visit("a", "b");
  const { mock } = t.mock.method(NodeDisk.prototype, "sync");
  await hub.command("b", "1");
  await hub.server.stop();
  const paths = mock.calls.map((call) => call.arguments[0]).join();
  deepEqual([paths.includes("user_a"), paths.includes("user_b")], [false, true]);
});

test("a named hub whose configuration file has moved rewrites no device's spool.json", async (t) => {
  const hub = await Hub.start(t);
  await hub.visit("a");
  const configFile = join(hub.storeDir, "moved.conf");
  const leafnodes = `leafnodes { listen: "127.0.0.1:-1", spools: [${JSON.stringify(TEMPLATE)}] }`;
  const top = `server_name: hub, listen: "127.0.0.1:-1", store_dir: ${JSON.stringify(hub.storeDir)}`;
  writeFileSync(configFile, `${top}\n${leafnodes}`);
  const { mock } = t.mock.method(NodeDisk.prototype, "rename");
  await hub.restart({ configFile });
  deepEqual([hub.waiting, mock.callCount()], [{ "user a": 0 }, 0]);
});
