/** A reload changes the order in which a remote dials its URLs. */
import { deepEqual, notDeepEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import { MINUTE, startSimulated, stopAll } from "./site.ts";
import { runUntil, seedMathRandom, settled } from "./virtual-time.ts";

const { loadConfigText } = await import("../../../src/config/index.ts");

const HOSTS = [1, 2, 3, 4, 5, 6].map((n) => `192.0.2.${n}`);
const config = (isListed: boolean): string => `leafnodes { remotes: [{
  urls: ${JSON.stringify(HOSTS.map((host) => `nats://${host}:7422`))}, no_randomize: ${isListed} }] }`;

test("a reload applies no_randomize alone, and keeps the discovered addresses", async (t) => {
  seedMathRandom(1);
  const log: string[] = [];
  const dialled: string[] = [];
  const leaf = await startSimulated(config(false), {
    log,
    listen: () => {},
    connect: ({ host }) => {
      dialled.push(host);
      return Promise.reject(new Error("connection refused"));
    },
  });
  t.after(() => stopAll([leaf], log));
  const nextRound = async (): Promise<string[]> => {
    ok(await runUntil(() => dialled.length >= HOSTS.length, MINUTE));
    return dialled.slice(0, HOSTS.length);
  };
  const reload = async (isListed: boolean): Promise<void> => {
    const { options, origin } = loadConfigText(leaf.platform.files.config, config(isListed));
    await settled(leaf.reload(options, origin));
    dialled.length = 0;
  };
  notDeepEqual(await nextRound(), HOSTS);
  await reload(true);
  deepEqual(await nextRound(), HOSTS);

  const [remote] = leaf.remotes.all;
  remote?.discovered(["192.0.2.9:7422"], false);
  await reload(false);
  const [first, ...others] = remote?.urls.map((url) => url.replace(":7422", "")) ?? [];
  notDeepEqual(others, HOSTS);
  deepEqual([first, others.toSorted()], ["192.0.2.9", HOSTS]);
});
