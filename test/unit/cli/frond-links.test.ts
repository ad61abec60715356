/** `frond links`: the table, JSON, watching, and the ways to reach a server. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { hasProblem, renderLinks } from "../../../src/cli/frond/commands/links/table.ts";
import type { LinkzReport } from "../../../src/monitoring/index.ts";
import { startServer } from "../../../src/server/index.ts";
import { slowTest } from "../../support/slow.ts";
import { Desk } from "./frond-helpers.ts";
import { until } from "./server-process.ts";

const HOSTILE = "hub\u001b[2J\u009b\u202e";
const SYSTEM = {
  accounts: { SYS: { users: [{ user: "s", password: "s" }] } },
  systemAccount: "SYS",
};

/** A leaf node with one remote that is up and one whose password is wrong. */
async function network(t: TestContext) {
  // Each remote makes only one attempt, so no timeout may end it on a busy machine.
  const patient = { dialTimeout: 600_000, firstInfoTimeout: 600_000 };
  const leafnodes = { host: "127.0.0.1", port: -1, authorization: { timeout: 600_000 } };
  const hub = await startServer({ ...SYSTEM, serverName: HOSTILE, leafnodes });
  t.after(() => hub.stop());
  const url = (login: string) => hub.leafUrl.replace("://", `://${login}@`);
  const remotes = [
    { url: url("s:s"), account: "SYS", ...patient },
    { url: url("s:wrong"), ...patient },
  ];
  const leaf = await startServer({
    ...SYSTEM,
    serverName: "edge",
    httpPort: -1,
    leafnodes: { remotes, reconnect: 600_000 },
  });
  t.after(() => leaf.stop());
  await until(
    "both attempts",
    () => leaf.remotes.get(1)?.state === "up" && leaf.remotes.get(2)?.attempts === 1,
  );
  return { hub, leaf };
}

test("the table says which link is down and why, and escapes names", async (t) => {
  const { leaf } = await network(t);
  const report = (await (await fetch(`${leaf.monitoringUrl}/linkz`)).json()) as LinkzReport;
  const [title, , first = "", second = ""] = renderLinks([report]).split("\n");
  assert.equal(title, "edge (remotes: 1 up, 1 down; incoming: 0)");
  assert.match(
    first,
    /^remote 1 +hub\\x1b\[2J\\x9b\\u202e \(127.0.0.1:\d+\) +SYS .* Up for \d+ s$/,
  );
  assert.match(
    second,
    /Down for \d+ s: the hub rejected the credentials\. Next attempt in \d+ min$/,
  );
  assert.match(renderLinks([report]), /^hub\\x1b\S+ +out +[\d.]+ (Ki)?B +[\d.]+x +\S/m);
  assert.equal(hasProblem(report), true);
  assert.equal(hasProblem({ ...report, remotes: report.remotes.slice(0, 1) }), false);
});

slowTest("the command asks by URL, by file and through the system account", async (t) => {
  const { hub, leaf } = await network(t);
  const desk = new Desk(t);
  writeFileSync(join(desk.home, "a.conf"), `http: "${new URL(leaf.monitoringUrl).host}"`);
  const [byUrl, byFile, bySystem] = await Promise.all([
    desk.run(["links", "-s", leaf.monitoringUrl, "--json"]),
    desk.run(["links", "-c", "a.conf", "--account", "SYS"]),
    desk.run(["links", "-s", hub.clientUrl, "--user", "s", "--password", "s"]),
  ]);
  assert.equal(byUrl.code, 1);
  assert.equal(JSON.parse(byUrl.out)[0].remotes[0].link.remote_server, HOSTILE);
  assert.deepEqual([byFile.code, byFile.out.includes("Down")], [0, false]);
  assert.match(bySystem.out, /^edge \(remotes: 1 up[^]*^hub.*incoming: 1\)\n.*\nincoming +edge /m);
  for (const { out } of [byUrl, byFile, bySystem]) assert.match(out, /^[\n -~µ]*$/);
});

slowTest("--watch follows changes and outlasts the server", async (t) => {
  const { leaf } = await network(t);
  const watch = new Desk(t).start(["links", "-s", leaf.monitoringUrl, "-w", "--interval", "100ms"]);
  await watch.says("Up for");
  leaf.remotes.disable(1);
  await watch.says("Disabled for");
  await leaf.stop();
  await watch.says("cannot be reached");
});

test("the table and the library report expired messages, also of a leaf node that is away", async (t) => {
  const spool = { subjects: "t", store: "memory", maxAge: 1 } as const;
  const server = await startServer({
    httpPort: -1,
    leafnodes: {
      port: -1,
      remotes: [{ url: "nats://127.0.0.1:1", spool }],
      spools: [{ name: "away", ...spool }],
    },
  });
  t.after(() => server.stop());
  for (let i = 0; i < 3; i++) server.publish("t", "reading");
  await until("the discards", () => server.spools.every((one) => one.discarded.maxAge === 3));
  const report = (await (await fetch(`${server.monitoringUrl}/linkz`)).json()) as LinkzReport;
  const loss = /The spool has discarded 3 messages \(older than max_age\)/g;
  assert.equal(renderLinks([report]).match(loss)?.length, 2);
  assert.equal(hasProblem({ ...report, remotes: [] }), true);
  assert.deepEqual(server.remotes.get(1)?.health?.spool?.losses, [
    { cause: "max_age", count: 3, text: "older than max_age" },
  ]);
});
