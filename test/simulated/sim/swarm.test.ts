/** Random systems under faults: a few of them. `npm run sim -- --count 1000` runs more. */
import assert from "node:assert/strict";
import { SimulationError } from "../../../src/testing/simulator/simulation.ts";
import { playSwarm, runSwarm, type SwarmInput } from "./swarm/swarm.ts";
import type { Shape } from "./swarm/system.ts";
import { slowTest } from "../../support/slow.ts";
import { seedsOf } from "../../support/seeds.ts";

function run(input: SwarmInput): void {
  const report = runSwarm(input);
  assert.ok(
    report.delivered > 0 && report.certain > 0,
    "a run that delivers nothing checks nothing",
  );
}

const SHAPES: Readonly<Record<Shape, string>> = {
  star: "a hub with two leaves",
  chain: "a chain of four servers",
  twoHubs: "a leaf with remotes to two hubs",
  tree: "a random tree",
};

for (const [shape, title] of Object.entries(SHAPES)) {
  for (const seed of seedsOf(3)) {
    slowTest(`${title} keeps every rule under faults (seed ${seed})`, () =>
      run({ seed, shape: shape as Shape }),
    );
  }
}

slowTest("a tree of fifty servers keeps every rule under faults", () =>
  run({ seed: 1, shape: "tree", servers: 50, unrest: 10_000 }),
);

for (const seed of seedsOf(4)) {
  slowTest(
    `an engine that throws at random places ends links and keeps every rule (seed ${seed})`,
    () => run({ seed, shape: "tree", servers: 5, defects: true }),
  );
}

slowTest("the same seed gives the same run", () => {
  const play = (): unknown => playSwarm({ seed: 77, shape: "star" });
  assert.deepEqual(play(), play());
});

slowTest("a failing run is shrunk, described and reproducible", () => {
  const input: SwarmInput = {
    seed: 1,
    shape: "star",
    unrest: 2000,
    canary: "duplicate",
    without: ["sharing"],
  };
  const { steps } = playSwarm(input);
  assert.throws(
    () => runSwarm(input),
    (error) => {
      assert.ok(error instanceof SimulationError);
      assert.match(error.message, /seed 1 failed/);
      assert.match(error.message, /client\d+ publishes \d+ bytes/);
      const [, replay = ""] = /--replay '(.*)'/.exec(error.message) ?? [];
      const again = JSON.parse(replay) as SwarmInput;
      assert.ok((again.steps?.length ?? Infinity) < Math.min(5, steps.length));
      assert.match(String(playSwarm(again).error), /twice/);
      return true;
    },
  );
});
