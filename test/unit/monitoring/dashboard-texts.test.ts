/** What the dashboard says is true now, covers what was asked, and uses the names that the page shows. */
import { deepEqual, doesNotMatch, equal, match } from "node:assert/strict";
import { test } from "node:test";
import type { Views } from "../../../src/monitoring/dashboard/views.ts";
import type { Server } from "../../../src/server/index.ts";
import { PATIENT } from "../../support/until.ts";
import { start, until } from "../server/peers.ts";

const get = async (server: Server, path: string): Promise<string> =>
  (await fetch(`${server.monitoringUrl}/${path}`)).text();

const view = async <Name extends keyof Views>(server: Server, name: Name, query = "") =>
  JSON.parse(await get(server, `ui/api/${name}?${query}`)) as Views[Name];

test("a new outage is not blamed on an error from before the link was up", async (t) => {
  const hubWith = (password: string) => ({
    leafnodes: { port: -1, authorization: { user: "a", password, timeout: 60_000 } },
  });
  const { server: hub } = await start(t, hubWith("old"));
  const url = hub.leafUrl.replace("//", "//a:new@");
  const { server: leaf } = await start(t, {
    httpPort: -1,
    leafnodes: { reconnect: 20, remotes: [{ url }] },
  });
  const remote = () => leaf.remotes.get(1);
  await until("a refusal", () =>
    /Down .*rejected the credentials/.test(remote()?.health?.text ?? ""),
  );
  await hub.stop();
  await start(t, {
    leafnodes: { ...hubWith("new").leafnodes, host: "127.0.0.1", port: Number(new URL(url).port) },
  });
  leaf.inner.remotes.all[0]?.redial();
  await leaf.ready({ links: true, ...PATIENT });
  // Dates have whole milliseconds.
  const upAt = Date.now();
  await until("a later date", () => Date.now() > upAt + 2);
  leaf.inner.remotes.all[0]?.redial();
  match(remote()?.health?.text ?? "", /^Down for \d+ s\. Connecting now$/);
  const [reason] = leaf.explain("a").links[0]?.out.reasons ?? [];
  match(reason?.text ?? "", /^the link is not up \(\w+\)$/);
  match(remote()?.lastError ?? "", /\w/);
});

test("a subject without an account is checked on the links of every account", async (t) => {
  const { server: hub } = await start(t, {
    serverName: "hub",
    accounts: { X: { users: [{ user: "x", password: "x" }] } },
    leafnodes: { port: -1 },
  });
  hub.subscribe("orders", () => {}, { account: "X" });
  const { server: leaf } = await start(t, {
    httpPort: -1,
    accounts: { A: { mappings: { orders: "other" } }, B: {} },
    leafnodes: {
      remotes: [
        { url: "nats://127.0.0.1:1", account: "A", disabled: true },
        { url: hub.leafUrl.replace("//", "//x:x@"), account: "B" },
      ],
    },
  });
  await leaf.ready({ interest: "orders", account: "B", ...PATIENT });
  const check = async (query: string) => {
    const { rows, ...answer } = await view(leaf, "explain", `subject=orders&${query}`);
    return { ...answer, rows: rows.map((row) => `${row.accountName} ${row.out.crosses}`) };
  };
  const all = await check("acc=");
  deepEqual([all.rows, all.crossing, all.account], [["A false", "B true"], 1, ""]);
  match(all.notes.join(), /^in account A, the account's mapping/);
  const one = await check("acc=A");
  deepEqual([one.rows, one.crossing, one.account], [["A false"], 0, "A"]);
  deepEqual((await check("q=disabled")).rows, ["A false"]);
});

test("events name a remote as its link does, and filters find the words of a state", async (t) => {
  const { server: hub } = await start(t, {
    serverName: "north",
    httpPort: -1,
    leafnodes: { port: -1 },
  });
  const spool = { subjects: "a", store: "memory", maxMsgs: 1 } as const;
  const { server: leaf } = await start(t, {
    serverName: "pump",
    httpPort: -1,
    ui: { token: "t" },
    leafnodes: { remotes: [{ url: hub.leafUrl, spool }] },
  });
  await leaf.ready({ links: true, ...PATIENT });
  equal((await view(hub, "links", "q=leaf+node")).total, 1);
  await view(leaf, "status");
  await fetch(`${leaf.monitoringUrl}/ui/api/remotes/1/disable`, {
    method: "POST",
    headers: { "X-Frond-Token": "t" },
  });
  for (let i = 0; i < 3; i++) leaf.publish("a", "x");
  const events = async () => (await view(leaf, "events")).rows.map(({ text }) => text).join("\n");
  await until("a spool's event", async () => (await events()).includes("The spool for"));
  await until("the discard", async () => (await events()).includes("discards"));
  match(await events(), /The spool for north discards messages \(max_msgs\)/);
  doesNotMatch(await events(), /127\.0\.0\.1:/);

  await until("the hub to notice", async () => (await view(hub, "devices")).offline === 1);
  const [, cause = ""] =
    /(disconnected|lost)/.exec((await view(hub, "devices")).rows[0]?.status ?? "") ?? [];
  match(cause, /\w/);
  equal((await view(hub, "devices", `q=pump+${cause}`)).total, 1);
  equal((await view(hub, "devices", "q=expired")).total, 0);
});

test("an account without limits of its own shows those of the server", async (t) => {
  const { server } = await start(t, { httpPort: -1, maxPayload: 5000, maxSubscriptions: 700 });
  const [row] = (await view(server, "accounts", "q=$G")).rows;
  deepEqual([row?.maxPayload, row?.maxSubscriptions], [5000, 700]);
});
