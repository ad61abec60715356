/** A latency metric names the worker on another server, in each mix of Frond and nats-server. */
import { deepEqual, equal } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { connect } from "@nats-io/transport-node";
import { frondServer, natsServer, ServerUnderTest, skipWithout, until } from "./servers.ts";

interface Metric {
  readonly status: number;
  readonly responder: Readonly<Record<string, unknown>>;
}

const LISTEN = 'listen: "127.0.0.1:-1"';
const common = (name: string): string => `
${LISTEN}, server_name: ${name}, system_account: SYS, authorization { timeout: 120 }
accounts {
  SYS { users: [{ user: SYS, password: p }] }
  DEPOT { users: [{ user: DEPOT, password: p }], exports: [{ service: stock, latency: { sampling: 100, subject: timings } }] }
  SHOP { users: [{ user: SHOP, password: p }], imports: [{ service: { account: DEPOT, subject: stock } }] }
}
`;

/** By the name in the log: the settings of the server that listens, and of the one that dials. */
const LINKS: Readonly<Record<string, readonly [string, (address: string) => string]>> = {
  route: [
    `cluster { name: C, ${LISTEN} }`,
    (to) => `cluster { name: C, ${LISTEN}, routes: ["nats://${to}"] }`,
  ],
  gateways: [
    `gateway { name: E, ${LISTEN} }`,
    (to) => `gateway { name: W, ${LISTEN}, gateways: [{ name: E, url: "nats://${to}" }] }`,
  ],
  leafnode: [
    `leafnodes { ${LISTEN} }`,
    (to) =>
      `leafnodes { remotes: [{ url: "nats://SYS:p@${to}", account: SYS }, { url: "nats://DEPOT:p@${to}", account: DEPOT }] }`,
  ],
};

async function client(t: TestContext, server: ServerUnderTest, user: string) {
  const servers = `127.0.0.1:${await server.clientPort()}`;
  const nc = await connect({ servers, user, pass: "p", name: `program of ${user}` });
  t.after(() => nc.close());
  return nc;
}

/** Waits until the account's interest and messages cross the link in both directions. */
async function linked(
  t: TestContext,
  servers: readonly ServerUnderTest[],
  user: string,
): Promise<void> {
  const ends = await Promise.all(servers.map((server) => client(t, server, user)));
  for (const [i, nc] of ends.entries())
    nc.subscribe(`probe.${i}`, { callback: (_, m) => void m.respond() });
  for (const [i, nc] of ends.entries())
    await until(`the link of ${user}`, () => nc.request(`probe.${1 - i}`).catch(() => false));
}

for (const [link, [listens, dials]] of Object.entries(LINKS)) {
  for (const [ofWorker, ofCaller] of [
    [frondServer, frondServer],
    [frondServer, natsServer],
    [natsServer, frondServer],
  ] as const) {
    const title = `a worker on ${ofWorker.name} is named to a caller on ${ofCaller.name} (${link})`;
    test(title, { skip: skipWithout(ofWorker, ofCaller) }, async (t) => {
      const east = await ServerUnderTest.start(t, ofWorker, common("east") + listens);
      const worker = await client(t, east, "DEPOT");
      const metrics: Metric[] = [];
      worker.subscribe("timings", { callback: (_, m) => void metrics.push(m.json()) });
      worker.subscribe("stock", { callback: (_, m) => void m.respond("12") });
      await worker.flush();
      const [, address = ""] = await east.said(
        new RegExp(`Listening for ${link} connections on (\\S+)`),
      );
      const west = await ServerUnderTest.start(t, ofCaller, common("west") + dials(address));
      for (const user of ["SYS", "DEPOT"]) await linked(t, [east, west], user);
      const caller = await client(t, west, "SHOP");
      equal((await caller.request("stock", "", { timeout: 60_000 })).string(), "12");
      const { status, responder } = await until("the metric", () => metrics[0] ?? null);
      deepEqual(
        [status, responder["name"], responder["user"], responder["server"]],
        [200, "program of DEPOT", "DEPOT", "east"],
      );
    });
  }
}
