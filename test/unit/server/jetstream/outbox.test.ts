/** An outbox and a mirror over a real link: their declarations, and what the link's health says about them. */
import { deepEqual, equal, match } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { testLeaf } from "../../../../src/testing/public.ts";
import { until } from "../../../support/until.ts";
import { Client, external, monitor, numbers, pair } from "./client.ts";

const OUTBOX = { name: "OUTBOX", subjects: ["OUTBOX"], retention: "workqueue" } as const;
const ORDERS = { name: "ORDERS", sources: [{ name: "OUTBOX", domain: "site" }] };

const configOf = async (client: Client, name: string): Promise<ReturnType<typeof JSON.parse>> =>
  (await client.ok(`STREAM.INFO.${name}`))["config"];

const COPY = { name: "COPY", mirror: { name: "ORDERS", domain: "hub" } };

async function declared(t: TestContext) {
  const servers = await testLeaf((done) => t.after(done), {
    hub: { jetstream: { domain: "hub", streams: [ORDERS] }, httpPort: -1 },
    leaf: { jetstream: { domain: "site", streams: [{ ...OUTBOX, duplicateWindow: "1h" }, COPY] } },
  });
  const [atHub, atSite] = [await Client.of(t, servers.hub), await Client.of(t, servers.leaf)];
  await atSite.fill("OUTBOX", 1, 3);
  await atHub.holds("ORDERS", 3);
  return { ...servers, atHub, atSite };
}

test("a declared outbox shows its backlog in the link's health, and its traffic is no possible loss", async (t) => {
  const { leaf, link, atHub, atSite } = await declared(t);
  const remote = () => leaf.remotes.list()[0];
  await atSite.holds("OUTBOX", 0);
  await atSite.holds("COPY", 3);
  await link.break();
  await atSite.fill("OUTBOX", 4, 5);
  deepEqual([remote()?.unconfirmed, remote()?.health?.dropped], [0, 0]);
  deepEqual(
    remote()?.health?.outboxes.map(({ stream, msgs }) => [stream, msgs]),
    [["OUTBOX", 2]],
  );
  match(remote()?.health?.text ?? "", /The outbox OUTBOX holds 2 messages\. The oldest waiting/);
  await link.mend();
  await atHub.holds("ORDERS", 5);
  deepEqual(await atHub.texts("ORDERS"), numbers(1, 5));
  equal((await configOf(atSite, "OUTBOX")).duplicate_window, 3600e9);
});

test("a reload changes a declared duplicate window and adds sources, but removes none", async (t) => {
  const { hub, atHub, atSite } = await declared(t);
  await atSite.stream("OLD");
  await atSite.fill("OLD", 1, 2);
  // By default, a source that is added now would start after the time of this message.
  await atSite.fill("OUTBOX", 4, 4);
  await atHub.holds("ORDERS", 4);
  await atHub.ok("STREAM.PURGE.ORDERS");
  const changed = { ...ORDERS, sources: [{ name: "OLD", domain: "site" }], duplicateWindow: "5m" };
  const loop = { name: "LOOP", sources: [{ name: "LOOP", domain: "hub" }] };
  await hub.update({ jetstream: { streams: [changed, loop] } });
  await atHub.holds("ORDERS", 2);
  const { sources, duplicate_window } = await configOf(atHub, "ORDERS");
  deepEqual(
    [sources.map(({ name }: { name: string }) => name), duplicate_window],
    [["OUTBOX", "OLD"], 300e9],
  );
  match(JSON.stringify((await monitor(hub, "/jsz")).json.declared_errors), /LOOP.*its own source/);
});

test("a mirror that has diverged gives its link a warning with the remedy", async (t) => {
  const { atHub, atLeaf, leaf, link } = await pair(t, { httpPort: -1 });
  await atHub.stream("S");
  await atHub.fill("S", 1, 3);
  await atLeaf.stream("COPY", { mirror: { name: "S", ...external("hub") } });
  await atLeaf.holds("COPY", 3);
  await link.break();
  await atHub.ok("STREAM.DELETE.S");
  await atHub.stream("S");
  await atHub.fill("S", 1, 5);
  await link.mend();
  const health = () => leaf.remotes.list()[0]?.health;
  await until("the warning", () => health()?.level === "warning");
  match(health()?.text ?? "", /Stream COPY: the mirror has diverged.*delete the mirror/);
  equal((await monitor(leaf, "/linkz")).json.sourcing[0].state, "diverged");
});
