/** The options of simulated servers. */
import { equal } from "node:assert/strict";
import { test } from "node:test";
import { Simulation } from "../../../src/testing/index.ts";

test("maxStall sets the producer stall limit unless maxProducerStall is given", () => {
  const sim = new Simulation();
  equal(sim.server("a", { maxStall: 5 }).engine.options.maxProducerStall, 5);
  equal(sim.server("b", { maxStall: 5, maxProducerStall: 7 }).engine.options.maxProducerStall, 7);
});
