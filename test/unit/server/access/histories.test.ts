/**
 * One rule over generated histories: an open link has no access that a new login with its credentials
 * would lack, and withdrawn access does not return by itself. Links that lose no right must stay.
 * The models allow only the exceptions in `docs/server/security.md`.
 */
import { test, type TestContext } from "node:test";
import { Random } from "../../../../src/testing/simulator/random.ts";
import { FIRST_SEED, seedsOf } from "../../../support/seeds.ts";
import { slowTest } from "../../../support/slow.ts";
import { ClusterScene } from "./cluster-scene.ts";
import { ConfigScene } from "./config-scene.ts";
import { runHistory, type Scene } from "./history.ts";
import { OperatorScene } from "./operator-scene.ts";

const SCENES: Record<string, (t: TestContext, random: Random) => Scene> = {
  "the memory resolver": (t, random) => new OperatorScene(t, random, "memory"),
  "the URL resolver": (t, random) => new OperatorScene(t, random, "url"),
  "the full resolver": (t, random) => new OperatorScene(t, random, "full"),
  hard_delete: (t, random) => new OperatorScene(t, random, "full with hard_delete"),
  "the cache resolver": (t, random) => new OperatorScene(t, random, "cache"),
  "users and a callout": (t, random) => new ConfigScene(t, random, "callout"),
  "users and a hook": (t, random) => new ConfigScene(t, random, "hook"),
  "routes and gateways": (t, random) => new ClusterScene(t, random),
  "saved revocations": (t, random) => new OperatorScene(t, random, "memory", true),
};

for (const [index, [name, make]] of Object.entries(SCENES).entries()) {
  const run = (seed: number, rounds: number) => (t: TestContext) => {
    const random = new Random(seed).part(index);
    return runHistory(t, make(t, random), random, rounds);
  };
  const title = `withdrawn access ends and other links stay, with ${name}`;
  test(title, run(FIRST_SEED, 1));
  for (const seed of seedsOf(3)) slowTest(`${title} (seed ${seed})`, run(seed, 3));
}
