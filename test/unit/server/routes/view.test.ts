/** What an operator sees of a cluster: who is there, where a message goes, and whether it is complete. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../peers.ts";
import { isMesh, member } from "./members.ts";

const options = { http: "127.0.0.1:-1" };

interface View {
  readonly cluster: {
    readonly name: string;
    readonly members: readonly { name: string; state: string; connections: number }[];
    readonly dialled: readonly { address: string; last_error: string }[];
  };
}

test("linkz shows the members and the routes that fail to connect", async (t) => {
  const lost = { route: "nats-route://127.0.0.1:1" };
  const one = await member(t, "n1", [], options);
  const { server } = await member(t, "n2", [one, { ...one, ...lost }], options);
  await server.ready({ members: 2, timeout: 120_000 });
  const look = async (): Promise<View> =>
    (await (await fetch(`${server.monitoringUrl}/linkz`)).json()) as View;
  let view = await look();
  while (view.cluster.dialled.every(({ last_error: error }) => error === "")) view = await look();
  const { name, members, dialled } = view.cluster;
  assert.equal(name, "C");
  // Three of the pool, and that of the system account.
  const seen = members.map((one) => [one.name, one.state, one.connections]);
  assert.deepEqual(seen, [["n1", "up", 4]]);
  assert.ok(dialled.some(({ address }) => address === "127.0.0.1:1"));

  const health = await fetch(`${server.monitoringUrl}/healthz?members=3`);
  assert.equal(health.status, 503);
  assert.match(
    await health.text(),
    /the cluster has 2 of 3 members, with n1; no route to 127\.0\.0\.1:1/,
  );
  assert.equal((await fetch(`${server.monitoringUrl}/healthz?members=2`)).status, 200);
  const timeout = { members: 3, timeout: 50 };
  await assert.rejects(server.ready(timeout), { code: "MEMBERS_MISSING" });
});

test("explain says to which members a message goes, and why not to the others", async (t) => {
  const one = await member(t, "n1", []);
  const two = await member(t, "n2", [one], {
    cluster: { permissions: { export: { deny: ["secret"] }, import: { deny: ["inner"] } } },
  });
  const three = await member(t, "n3", [one]);
  await isMesh(one, two, three);
  for (const subject of ["orders.*", "secret"]) three.server.subscribe(subject, () => {});
  three.server.subscribe("jobs", () => {}, { queue: "workers" });
  two.server.subscribe("inner", () => {});
  const explain = (subject: string): string[] =>
    two.server
      .explain(subject)
      .members.toSorted((a, b) => (a.name < b.name ? -1 : 1))
      .map(({ name, out, in: into }) => {
        const [sent, got] = [out, into].map(({ crosses, reasons, note }) =>
          crosses ? `yes ${note}`.trim() : reasons.map(({ rule }) => rule).join(),
        );
        return `${name}: ${sent ?? ""} / ${got ?? ""}`;
      });
  await until("interest", () => explain("jobs")[1]?.includes("yes") === true);
  assert.deepEqual(explain("orders.new"), ["n1: no-interest / one-hop", "n3: yes / one-hop"]);
  assert.deepEqual(explain("secret"), ["n1: export / no-interest", "n3: export / no-interest"]);
  assert.deepEqual(explain("inner"), ["n1: no-interest / import", "n3: no-interest / import"]);
  assert.match(explain("jobs")[1] ?? "", /yes for queue group "workers" alone/);
});
