/** When and where other clusters are dialled, on virtual time and with every connection refused. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { parseServerUrl } from "../../../../src/config/index.ts";
import { type GatewayDialling, RemoteGateways } from "../../../../src/server/gateways/remotes.ts";
import { VirtualClock } from "../../../../src/testing/simulator/clock.ts";

function dialling(options: Partial<GatewayDialling> = {}) {
  const clock = new VirtualClock();
  const start = clock.now;
  const attempts: { second: number; address: string; user: string }[] = [];
  const remotes = new RemoteGateways({
    runtime: { clock: clock.asClock(), random: () => 0.5 },
    name: "A",
    connectRetries: 0,
    connectBackoff: false,
    user: "own",
    password: "p",
    hasInbound: () => false,
    attempt(remote, url) {
      const { address, user } = remote.specFor(url);
      attempts.push({ second: Math.round((clock.now - start) / 1000), address, user });
      remote.loop.failed("connection refused");
    },
    ...options,
  });
  const configure = (name: string, ...urls: string[]): void =>
    remotes.configure(
      name,
      urls.flatMap((url) => parseServerUrl(url, 0) ?? []),
    );
  return { clock, remotes, attempts, configure, seconds: () => attempts.map((one) => one.second) };
}

test("all URLs of a listed cluster are tried each second, and the own entry is ignored", () => {
  const { clock, attempts, configure, seconds } = dialling();
  configure("A", "nats://a:1");
  configure("B", "nats://u:p@b1:1", "nats://b2:1");
  clock.run(2500);
  deepEqual(seconds(), [1, 1, 2, 2]);
  const firstRound = attempts.slice(0, 2).map(({ user, address }) => `${user}@${address}`);
  deepEqual(firstRound.sort(), ["own@b2:1", "u@b1:1"]);
});

test("connect_backoff doubles the pause up to 30 s", () => {
  const { clock, configure, seconds } = dialling({ connectBackoff: true });
  configure("B", "nats://b:1");
  clock.run(100_000);
  deepEqual(seconds(), [1, 2, 4, 8, 16, 32, 62, 92]);
});

test("a discovered cluster is forgotten after connect_retries, unless it is connected here", () => {
  const { clock, remotes, attempts } = dialling({
    connectRetries: 2,
    hasInbound: (cluster) => cluster === "C",
  });
  remotes.heard("B", ["b:1"], false);
  remotes.heard("C", ["c:1"], false);
  clock.run(10_000);
  equal(attempts.filter(({ address }) => address === "b:1").length, 3);
  deepEqual([remotes.has("B"), remotes.has("C")], [false, true]);
});

test("gossip adds valid addresses, and a cluster's own list replaces all but the configured", () => {
  const { remotes, configure } = dialling();
  configure("B", "nats://b1:1");
  const hosts = (): string[] =>
    remotes.all.flatMap(({ loop }) => loop.dialler.urls.map(({ host }) => host));
  remotes.heard("B", ["b2:1", "b2:1", "", "no-port", "u:p@b9:1"], false);
  deepEqual(hosts().sort(), ["b1", "b2"]);
  remotes.heard("B", ["b3:1"], true);
  deepEqual(hosts().sort(), ["b1", "b3"]);
  remotes.heard("C", ["no-port"], false);
  ok(!remotes.has("C"));
});
