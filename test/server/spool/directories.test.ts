/** Spools whose directory or server name changes between two starts. */
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import fs, { cpSync, existsSync, readdirSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { directory } from "../../../src/testing/servers/directory.ts";
import { start } from "../peers.ts";
import { spoolOf } from "./site.ts";

let home = "";

/** Gives the test a working directory and a state directory of its own. */
function enterHome(t: TestContext): void {
  const [cwd, env] = [process.cwd(), process.env];
  t.after(() => {
    process.chdir(cwd);
    process.env = env;
  });
  home = directory();
  process.chdir(home);
  process.env = { ...env, STATE_DIRECTORY: "", XDG_STATE_HOME: join(home, "state") };
}

/** Starts a leaf node, publishes `count` messages and stops it. Reports what it found at the start. */
async function run(t: TestContext, { top = "", spool = "", name = "site", hub = 1, count = 0 }) {
  const configFile = join(home, "leaf.conf");
  const remote = `url: "nats://127.0.0.1:${hub}", disabled: true, spool { subjects: "t.>", ${spool} }`;
  const text = `server_name: ${name}\nlisten: "127.0.0.1:-1"\nleafnodes { remotes: [{ ${remote} }] }`;
  writeFileSync(configFile, `${text}\n${top}`);
  const { server, log } = await start(t, { configFile });
  const { msgs, path } = spoolOf(server);
  for (let i = 0; i < count; i++) server.publish("t.a", "1");
  await server.flush();
  await server.stop();
  return { msgs, path, warnings: log.filter((line) => line.includes("The spool in")) };
}

test("a backlog follows each edit that changes its directory", async (t) => {
  enterHome(t);
  let { path } = await run(t, { count: 3 });
  for (const edit of [
    { top: "jetstream { store_dir: data }" },
    { top: "store_dir: other" },
    { top: "store_dir: other", spool: "dir: own" },
    { top: "store_dir: other" },
    {},
  ]) {
    const found = await run(t, edit);
    deepEqual([found.msgs, found.warnings, existsSync(path)], [3, [], false]);
    path = found.path;
  }
  process.chdir(directory());
  equal((await run(t, {})).msgs, 3);
});

test("a backlog is copied to another file system", async (t) => {
  enterHome(t);
  const { path } = await run(t, { count: 3 });
  const { rename } = fs.promises;
  const mocked = t.mock.method(fs.promises, "rename", (from: string, to: string) =>
    from === path
      ? Promise.reject(Object.assign(new Error(), { code: "EXDEV" }))
      : rename(from, to),
  );
  syncBuiltinESMExports();
  const { msgs } = await run(t, { top: "store_dir: data" });
  const renames = mocked.mock.callCount();
  mocked.mock.restore();
  syncBuiltinESMExports();
  deepEqual([msgs, renames, existsSync(path), readdirSync("data/spool").length], [3, 2, false, 1]);
});

test("a backlog that cannot be adopted safely is named at every start", async (t) => {
  enterHome(t);
  const { path } = await run(t, { count: 3 });
  cpSync("spool", "copy/spool", { recursive: true });
  for (const [edit, cause] of [
    [{ top: "store_dir: copy" }, "its link already has"],
    [{ top: "store_dir: data", hub: 2 }, "no configured link has its address"],
    [{ spool: "store: memory" }, "store: memory"],
  ] as const) {
    for (const _ of [1, 2]) {
      const warning = (await run(t, edit)).warnings.find((line) => line.includes(path));
      ok(warning?.includes("holds 3 messages") && warning.includes(cause), warning);
    }
  }
  equal((await run(t, {})).msgs, 3);
});

test("the spool of a server with another name and file is left alone", async (t) => {
  enterHome(t);
  const { path } = await run(t, { count: 3 });
  const remotes = [{ url: "nats://127.0.0.1:1", disabled: true, spool: { subjects: ["t.>"] } }];
  const options = { serverName: "other", storeDir: "data", leafnodes: { remotes } };
  const { server, log } = await start(t, options);
  deepEqual([spoolOf(server).msgs, log.filter((line) => line.includes(path))], [0, []]);
});

test("a renamed clone starts if its spool is empty, and only then", async (t) => {
  enterHome(t);
  const { path } = await run(t, { name: "image" });
  deepEqual(await run(t, { name: "clone", count: 2 }), { msgs: 0, path, warnings: [] });
  await rejects(run(t, { name: "third" }), /another server, "clone", and holds 2 messages/);
  equal((await run(t, { name: "clone" })).msgs, 2);
});

test("a backlog that Frond 0.1 stored under a name with a no-break space is still found", async (t) => {
  enterHome(t);
  const { path } = await run(t, { name: '"site\u00a0"', count: 3 });
  deepEqual(await run(t, { name: "site\u00a0" }), { msgs: 3, path, warnings: [] });
  // Without the configuration file, only the name says that the hub has moved.
  await run(t, { name: '"site\u00a0"' });
  const remotes = [{ url: "nats://127.0.0.1:2", disabled: true, spool: { subjects: ["t.>"] } }];
  const { server } = await start(t, { serverName: "site", leafnodes: { remotes } });
  equal(spoolOf(server).msgs, 3);
});
