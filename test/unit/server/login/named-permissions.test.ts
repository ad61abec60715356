/** A configuration file's permission templates in a running server. */
import { deepEqual, match } from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { loadConfigText } from "../../../../src/config/index.ts";
import { nodeHost } from "../../../../src/platform/host.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { start } from "../peers.ts";
import { Inbox } from "../spool/site.ts";

const CONFIG = `listen: "127.0.0.1:-1"
authorization {
  default_permissions { publish: "data.{{name()}}.>" }
  users: [
    { user: admin, password: p, permissions { subscribe: ">" } }
    { user: a, password: p }
    { user: b, password: p, permissions { publish { deny: "data.{{name()}}.>" } } }
    { user: "*", password: p }
    { user: "a.x", password: p }
  ]
}`;

test("each user gets its own subjects, and a hostile name gets none", async (t) => {
  const configFile = join(directory(), "hub.conf");
  writeFileSync(configFile, CONFIG);
  const { server } = await start(t, { configFile });
  const admin = await server.connect({ user: "admin", pass: "p" });
  t.after(() => admin.close());
  const inbox = await Inbox.open(admin, "data.>");
  for (const user of ["*", "a.x", "a", "b"]) {
    const nc = await server.connect({ user, pass: "p" });
    for (const owner of ["a", "b"]) nc.publish(`data.${owner}.x.y`, `${user} to ${owner}`);
    await nc.flush();
    await nc.close();
  }
  await admin.flush();
  deepEqual(await inbox.bodies(2), ["a to a", "b to a"]);
});

test("the configuration warns of a name that a template cannot use", () => {
  const { warnings } = loadConfigText(nodeHost(), CONFIG);
  match(JSON.stringify(warnings), /cannot stand for 2 users, such as \W+\*\W+: a name may/);
});
