/** However many ask for a reload, one runs and one waits. */
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { sharedReloads } from "../../../src/cli/server/reloads.ts";

test("reload requests during a reload share the next one, and other work runs in between", async () => {
  const steps: string[] = [];
  let during: Promise<void>[] = [];
  const ask = sharedReloads(async () => {
    steps.push("begun");
    await Promise.resolve();
    if (during.length > 0) return;
    during = Array.from({ length: 100 }, ask);
    setImmediate(() => steps.push("turn"));
    throw new Error("refused");
  });
  const first = await Promise.allSettled([ask(), ask()]);
  await Promise.all(during);
  deepEqual(
    first.map(({ status }) => status),
    ["rejected", "rejected"],
  );
  deepEqual(steps, ["begun", "turn", "begun"]);
});
