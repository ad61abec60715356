/** Each rule of the simulator finds the fault that is made for it: a rule that finds nothing holds nothing. */
import assert from "node:assert/strict";
import { CANARIES, type CanaryName } from "../../../src/testing/checks/canaries.ts";
import { runFlow } from "./swarm/flow-control.ts";
import { playSwarm } from "./swarm/swarm.ts";
import { slowTest } from "../../support/slow.ts";

const MAX_SEEDS = 20;

/** What a run with this fault says. */
function said(canary: CanaryName, seed: number): string {
  // A backlog needs more than a few messages.
  if (canary !== "memory")
    return String(playSwarm({ seed, shape: "star", unrest: 5000, canary }).error);
  try {
    runFlow({ seed, canary });
    return "";
  } catch (error) {
    return String(error);
  }
}

for (const [name, rule] of Object.entries(CANARIES)) {
  slowTest(`the simulator detects an injected fault: ${name}`, () => {
    const heard: string[] = [];
    for (let seed = 1; seed <= MAX_SEEDS; seed++) {
      const text = said(name as CanaryName, seed);
      if (rule.test(text)) return;
      heard.push(text.slice(0, 200));
    }
    assert.fail(`nothing like ${rule} in ${MAX_SEEDS} runs:\n${heard.join("\n")}`);
  });
}
