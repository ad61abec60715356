/** Command queues whose directory changes between two starts. */
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import fs, { cpSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { resolve } from "node:path";
import { test, type TestContext } from "node:test";
import type { StartOptions } from "../../../../src/server/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { start } from "../peers.ts";
import { queueOf } from "./hub.ts";
import { repoPath } from "../../../support/root.ts";

const FIXTURE = repoPath("test/unit/server/fleet/format-1");
const MOVED = { msgs: 2, warnings: "" };

/** Enters a working directory in which Frond 0.3 has left two commands for `pump`. */
function enterHome(t: TestContext): void {
  const [cwd, env] = [process.cwd(), process.env];
  t.after(() => {
    process.chdir(cwd);
    process.env = env;
  });
  process.chdir(directory());
  process.env = { ...env, STATE_DIRECTORY: resolve("state") };
  cpSync(FIXTURE, ".", { recursive: true });
}

function configure({
  top = "",
  fleet = "",
  remote = "",
  hub = 1,
  port = "-1",
  configFile = "leaf.conf",
}): StartOptions {
  process.env["HUB_URL"] = `"nats://pump:p@127.0.0.1:${hub}"`;
  const all = `url: $HUB_URL, disabled: true, fleet { ${fleet} }\n${remote}`;
  writeFileSync(
    configFile,
    `listen: "127.0.0.1:${port}", leafnodes { remotes: [{ ${all} }] }\n${top}`,
  );
  return { configFile };
}

async function run(t: TestContext, options: StartOptions) {
  const { server, log } = await start(t, options);
  const msgs = queueOf(server)?.msgs;
  await server.stop();
  return { msgs, warnings: log.filter((line) => line.includes("The command queue in")).join() };
}

test("acknowledged commands follow each edit that changes their directory", async (t) => {
  enterHome(t);
  for (const edit of [
    { top: "store_dir: data" },
    { top: "store_dir: other" },
    { fleet: "dir: own" },
    {},
  ])
    deepEqual(await run(t, configure(edit)), MOVED);
});

test("commands follow the storeDir of a program to another file system", async (t) => {
  enterHome(t);
  const { mock } = t.mock.method(fs.promises, "rename");
  mock.mockImplementationOnce(() => Promise.reject(Object.assign(new Error(), { code: "EXDEV" })));
  syncBuiltinESMExports();
  const remotes = [{ url: "nats://pump:p@127.0.0.1:1", disabled: true, fleet: true }];
  const found = await run(t, { storeDir: "data", leafnodes: { remotes } });
  const renames = mock.callCount();
  mock.restore();
  syncBuiltinESMExports();
  deepEqual([found, renames], [MOVED, 2]);
});

test("a failed start returns the queue with its owner, and the spool", async (t) => {
  enterHome(t);
  const { server: other } = await start(t);
  const remote = "spool { subjects: t }";
  const [top, { port }] = ["store_dir: data, server_name: new", new URL(other.clientUrl)];
  const owners = () =>
    ["fleet", "spool"].flatMap((parent) =>
      fs
        .readdirSync(parent, { recursive: true, encoding: "utf8" })
        .filter((path) => path.endsWith(".json"))
        .map((path) => fs.readFileSync(resolve(parent, path), "utf8")),
    );
  await run(t, configure({ remote }));
  const before = owners();
  await rejects(start(t, configure({ top, remote, port })), { code: "PORT_IN_USE" });
  deepEqual([before.length, owners(), fs.readdirSync("data/fleet")], [2, before, []]);
  deepEqual(await run(t, configure({ remote })), MOVED);
});

test("commands follow a reload", async (t) => {
  enterHome(t);
  const { server } = await start(t, configure({}));
  await server.reload(configure({ fleet: "dir: own" }));
  deepEqual([queueOf(server)?.msgs, fs.readdirSync("fleet")], [2, []]);
});

test("commands that cannot be moved safely stay, and are named at every start", async (t) => {
  enterHome(t);
  await run(t, configure({}));
  for (const [edit, cause] of [
    [{ fleet: "store: memory" }, /store: memory/],
    [{ top: "store_dir: one", hub: 2 }, /another hub/],
    [{ top: "store_dir: two", configFile: "other.conf" }, /another server/],
    [{ top: "store_dir: two" }, /already has/],
  ] as const) {
    const { msgs, warnings } = await run(t, configure(edit));
    equal(msgs, 0);
    match(warnings, /holds 2 commands/);
    match(warnings, cause);
  }
  deepEqual(await run(t, configure({})), MOVED);
});

test("the queue of a running server is not moved", async (t) => {
  enterHome(t);
  await start(t, configure({}));
  const { msgs, warnings } = await run(t, configure({ top: "store_dir: data" }));
  equal(msgs, 0);
  match(warnings, /in use/);
});
