/**
 * Clusters of Frond and of `nats-server`, old and new, show clients and leaf nodes what a cluster of `nats-server`s alone
 * shows them: pools of any size, accounts with connections of their own, compression, TLS.
 */
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { makeCertificates } from "../../unit/transports/certificates.ts";
import { frondServer, natsServer, oldNatsServer, type Program, skipWithout } from "../servers.ts";
import { Cluster, type ClusterInput, type MemberInput } from "./cluster.ts";
import { observe, type Observation } from "./observe.ts";

const members = (kinds: readonly Program[], cluster: readonly string[] = []): MemberInput[] =>
  kinds.map((kind, i) => ({ kind, cluster: cluster[i] ?? "" }));

function tls(): string {
  const { serverCert, serverKey, ca } = makeCertificates();
  return `tls { cert_file: "${serverCert}", key_file: "${serverKey}", ca_file: "${ca}", timeout: 30 }`;
}

const [f, n, old] = [frondServer, natsServer, oldNatsServer];

const MIXES: Readonly<Record<string, () => ClusterInput>> = {
  "all of Frond, pools of different sizes": () => ({
    members: members([f, f, f], ["pool_size: 5", "pool_size: 1", ""]),
    leaf: n,
  }),
  "no pools": () => ({
    members: members([f, n, f], ["pool_size: -1", "", "pool_size: -1"]),
    leaf: f,
  }),
  "an account with connections of its own, compression": () => ({
    members: members(
      [n, f, f],
      ["s2_fast", "s2_auto", "accept"].map((mode) => `accounts: [X], compression: ${mode}`),
    ),
    leaf: f,
  }),
  "an account that only a member of Frond lists": () => ({
    members: members([f, n, f], ["", "", "accounts: [X]"]),
    leaf: n,
  }),
  TLS: () => ({
    members: members(
      [f, n, f],
      Array.from({ length: 3 }, () => tlsOnce()),
    ),
    leaf: n,
  }),
};

let tlsText = "";
const tlsOnce = (): string => (tlsText ||= tls());

async function seen(
  t: Parameters<typeof Cluster.start>[0],
  input: ClusterInput,
): Promise<Observation> {
  return observe(await Cluster.start(t, input));
}

/** They wait more than they work. */
const concurrency = 3;

test("mixed clusters", { skip: skipWithout(natsServer), concurrency }, async (t) => {
  let expected: Observation = {};
  await t.test("a cluster of nats-server members gives the expected results", async (one) => {
    expected = await seen(one, { members: members([n, n, n]), leaf: n });
  });
  const mixes = Object.entries(MIXES).map(([name, input]) =>
    t.test(name, async (one) => deepEqual(await seen(one, input()), expected)),
  );
  await Promise.all(mixes);
});

test(
  "a nats-server 2.9.10 member treats Frond members like newer nats-server members",
  {
    skip: skipWithout(natsServer, oldNatsServer),
  },
  async (t) => {
    const input = (kind: Program): ClusterInput => ({ members: members([kind, n, old]), leaf: n });
    // It chooses members of queue groups at random, also behind leaf nodes.
    const { shares: _, ...expected } = await seen(t, input(n));
    const { shares: __, ...actual } = await seen(t, input(f));
    deepEqual(actual, expected);
  },
);
