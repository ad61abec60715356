/** `frond/testing` as a user's test uses it: the options of a real link, crashes and restarts. */
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { startServer } from "../../../../src/server/index.ts";
import {
  crashServer,
  restartServer,
  testCluster,
  testLeaf,
  testServer,
} from "../../../../src/testing/public.ts";
import { until } from "../../../support/until.ts";
import { Client, numbers } from "./client.ts";

const LOGIN = { user: "shop", password: "p" };

test("a link with a login and a spool delivers through crashes of both ends, without files", async (t) => {
  const { hub, leaf, link } = await testLeaf((done) => t.after(done), {
    hub: {
      leafnodes: { isolate: true, authorization: LOGIN },
      jetstream: { streams: [{ name: "S", subjects: ["S"] }] },
    },
    leaf: { leafnodes: { remotes: [{ ...LOGIN, spool: { subjects: ["S"] } }] } },
  });
  leaf.publish("S", "1");
  await leaf.drainSpools();
  await link.break();
  for (const text of numbers(2, 5)) leaf.publish("S", text);
  await leaf.flush();
  await crashServer(leaf);
  await crashServer(hub);
  const [nextHub, nextLeaf] = [await restartServer(hub), await restartServer(leaf)];
  equal(nextLeaf.spools[0]?.msgs, 4);
  await link.mend();
  await nextLeaf.drainSpools();
  deepEqual(await (await Client.of(t, nextHub)).texts("S"), numbers(1, 5));
  ok(!existsSync("spool"));
});

test("a folder that is named gets files, even if it is the default one", async (t) => {
  const [cwd, folder] = [process.cwd(), mkdtempSync(join(tmpdir(), "frond-named-"))];
  process.chdir(folder);
  t.after(() => {
    process.chdir(cwd);
    rmSync(folder, { recursive: true });
  });
  for (const [storeDir, dir] of [
    [null, "spool"],
    [null, "./spool"],
    [".", null],
  ] as const) {
    const { leaf } = await testLeaf((done) => t.after(done), {
      leaf: { storeDir, leafnodes: { remotes: [{ spool: { subjects: ["S"], dir } }] } },
    });
    await leaf.stop();
    ok(existsSync("spool"), `${storeDir}, ${dir}`);
    rmSync("spool", { recursive: true });
  }
});

test("a restart keeps the ports and file streams, and a crash keeps each acknowledged message", async (t) => {
  const ports = { httpPort: -1, mqtt: true, websocket: { port: -1, noTls: true } };
  let server = await testServer((done) => t.after(done), {
    serverName: "a",
    jetstream: {},
    ...ports,
  });
  const urls = () => [server.clientUrl, server.monitoringUrl, server.mqttUrl, server.websocketUrl];
  const before = urls();
  const client = await Client.of(t, server);
  await client.stream("FILE");
  await client.stream("MEMORY", { storage: "memory" });
  const acks = numbers(1, 200).map((text) => client.put("FILE", text));
  const settled = Promise.allSettled(acks);
  await acks[0];
  await crashServer(server);
  await client.nc.close();
  const acknowledged = (await settled).filter(({ status }) => status === "fulfilled");
  server = await restartServer(await restartServer(server));
  deepEqual(urls(), before);
  const next = await Client.of(t, server);
  ok((await next.state("FILE")).messages >= acknowledged.length);
  equal(await next.code("STREAM.INFO.MEMORY"), 10_059);
});

test("a member that has restarted joins its cluster again", async (t) => {
  const members = await testCluster((done) => t.after(done), { size: 2 });
  for (const [index, member] of members.entries()) {
    await crashServer(member);
    await (members[index] = await restartServer(member)).ready({ members: 2, timeout: 60_000 });
  }
  let received = 0;
  members[0]?.subscribe("a", () => void received++);
  await until("a message", () => (members[1]?.publish("a"), received > 0));
});

test("a server from startServer cannot be restarted", async (t) => {
  const server = await startServer();
  t.after(() => server.stop());
  await rejects(restartServer(server), /only a server from frond\/testing/);
});
