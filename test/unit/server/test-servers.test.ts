/** `frond/testing`'s servers for the tests of programs. */
import { equal, ok, rejects } from "node:assert/strict";
import { after, test } from "node:test";
import { Server } from "../../../src/server/index.ts";
import { testCluster, testLeaf, testServer } from "../../../src/testing/index.ts";

test("a server for a file of tests is stopped by the runner's hook", async () => {
  const hooks: (() => Promise<void>)[] = [];
  const server = await testServer((done) => hooks.push(done));
  await (await server.connect()).close();
  await hooks[0]?.();
  await rejects(server.connect(), { code: "STOPPED" });
});

test("a runner's hook is set at once, and stops what no test has waited for", async () => {
  for (const begin of [testServer, testLeaf, testCluster]) {
    const hooks: (() => Promise<void>)[] = [];
    const starting = begin((done) => hooks.push(done));
    equal(hooks.length, 1);
    await hooks[0]?.();
    const started = await starting;
    const servers = [started]
      .flat()
      .flatMap((one) => (one instanceof Server ? one : [one.leaf, one.hub]));
    for (const server of servers) await rejects(server.connect(), { code: "STOPPED" });
    equal(hooks.length, 1);
  }
});

test("a link that the test breaks stays broken until the test mends it", async () => {
  const { hub, leaf, link } = await testLeaf(after);
  hub.subscribe("q", (message) => void message.respond("a"));
  await hub.flush();
  for (let i = 0; i < 3; i++) {
    equal((await leaf.request("q", "", { timeout: 60_000 })).string(), "a");
    await link.break();
    await rejects(leaf.request("q", "", { timeout: 60_000 }), { code: "NO_RESPONDERS" });
    await link.mend();
    await leaf.ready({ interest: "q", timeout: 120_000 });
  }
});

test("a cluster is complete when the tests begin, and its members stand for their URLs", async () => {
  const [one, two, three] = await testCluster(after, { leafnodes: { port: -1 } });
  ok(one !== undefined && two !== undefined && three !== undefined);
  two.subscribe("q", (message) => void message.respond("a"));
  await three.ready({ interest: "q", timeout: 120_000 });
  equal((await three.request("q", "", { timeout: 60_000 })).string(), "a");
  const leaf = await testServer(after, { leafnodes: { remotes: [{ url: [one, two] }] } });
  await leaf.ready({ interest: "q", timeout: 120_000 });
  equal((await leaf.request("q", "", { timeout: 60_000 })).string(), "a");
});

test("a server without a cluster listener is refused as a route", async () => {
  const alone = await testServer(after);
  const wrong = { cluster: { port: -1, routes: [alone] } };
  await rejects(
    testServer(after, wrong),
    /cluster\.routes\[0\].*start it with cluster: \{ port: -1 \}/,
  );
});
