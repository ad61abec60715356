/** A mixed super-cluster of 2 x 2 processes, with a leaf node below each, loses members under load. */
import { equal } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import type { MemberProcess } from "./cluster.ts";
import {
  frondServer,
  natsServer,
  oldNatsServer,
  type Program,
  ServerUnderTest,
  skipWithout,
  until,
} from "./servers.ts";

const ANY = 'listen: "127.0.0.1:-1"';

interface Member extends Pick<MemberProcess, "server" | "route"> {
  readonly gateway: string;
  readonly leaf: string;
}

async function member(
  t: TestContext,
  kind: Program,
  name: string,
  { seed, other }: { seed?: Member; other?: Member },
): Promise<Member> {
  const routes = seed === undefined ? "" : `routes: ["${seed.route}"]`;
  const known = other === undefined ? "" : `gateways: [{ name: A, url: "${other.gateway}" }]`;
  const server = await ServerUnderTest.start(
    t,
    kind,
    `server_name: ${name}, ${ANY}, accounts { SYS {} }, system_account: SYS
    cluster { name: ${name[0]}, ${ANY}\n${routes} }
    gateway { name: ${name[0]}, ${ANY}, connect_retries: 30\n${known} }
    leafnodes { ${ANY} }`,
  );
  const url = async (what: string): Promise<string> =>
    `nats://${(await server.said(new RegExp(`Listening for ${what} connections on (\\S+)`)))[1]}`;
  const [route, gateway, leaf] = [await url("route"), await url("gateways"), await url("leafnode")];
  return { server, route, gateway, leaf };
}

async function leafClient(t: TestContext, kind: Program, name: string, hubs: readonly Member[]) {
  const urls = JSON.stringify(hubs.map(({ leaf }) => leaf));
  const remotes = `leafnodes { reconnect: 1, remotes: [{ urls: ${urls}, no_randomize: true }] }`;
  const server = await ServerUnderTest.start(t, kind, `server_name: ${name}, ${ANY}\n${remotes}`);
  const client = await connect({ servers: `127.0.0.1:${await server.clientPort()}` });
  t.after(() => client.close());
  return client;
}

/** Publishes numbered messages and makes requests without pause, and counts what comes back. */
function load(t: TestContext, from: NatsConnection, to: NatsConnection, name: string) {
  const counts = { received: 0, repeated: 0, answered: 0 };
  const seen = new Set<string>();
  to.subscribe(`${name}.news`, {
    callback: (_, message) => {
      if (seen.has(message.string())) counts.repeated++;
      counts.received = seen.add(message.string()).size;
    },
  });
  to.subscribe(`${name}.svc`, {
    queue: "q",
    callback: (_, message) => void message.respond("yes"),
  });
  let next = 0;
  const timer = setInterval(() => {
    if (from.isClosed()) return;
    for (let i = 0; i < 20; i++) from.publish(`${name}.news`, String(next++));
    const request = from.request(`${name}.svc`, "", { timeout: 5000, noMux: true });
    request.then(() => counts.answered++).catch(() => {});
  }, 20);
  t.after(() => clearInterval(timer));
  return counts;
}

for (const other of [natsServer, oldNatsServer]) {
  const skip = skipWithout(other);
  test(
    `Frond and ${other.name} survive the loss of one member in each cluster`,
    { skip },
    async (t) => {
      const a1 = await member(t, frondServer, "A1", {});
      const a2 = await member(t, other, "A2", { seed: a1 });
      const b1 = await member(t, other, "B1", { other: a1 });
      const b2 = await member(t, frondServer, "B2", { seed: b1, other: a1 });
      const east = await leafClient(t, other, "east", [a1, a2]);
      const west = await leafClient(t, frondServer, "west", [b1, b2]);
      const loads = [load(t, east, west, "westward"), load(t, west, east, "eastward")];
      const flows = async (): Promise<void> => {
        const before = structuredClone(loads);
        const hasGrown = ({ received, answered }: (typeof loads)[number], i: number): boolean =>
          received > (before[i]?.received ?? 0) + 1000 &&
          answered > (before[i]?.answered ?? 0) + 50;
        await until(
          () => `traffic in both directions: ${JSON.stringify(loads)}`,
          () => loads.every(hasGrown),
        );
      };
      await flows();
      for (const { server } of [a1, b1]) {
        server.child.kill("SIGKILL");
        await server.ended();
        await flows();
      }
      for (const { repeated } of loads) equal(repeated, 0);
    },
  );
}
