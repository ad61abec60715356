/** The hook is another program: of its answer no more is read than is shown. */
import { equal } from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { askHook } from "../../../src/service/plans/approval-hook.ts";
import type { PlanChange } from "../../../src/service/plans/plan-changes.ts";
import { slowTest } from "../../support/slow.ts";

slowTest("a hook's endless refusal is shown truncated", async (t) => {
  const hook = createServer((_, response) =>
    response.writeHead(402, { "content-type": "text/plain" }).write("x".repeat(1000)),
  );
  await once(hook.listen(0, "127.0.0.1"), "listening");
  t.after(() => hook.close().closeAllConnections());
  const url = `http://127.0.0.1:${(hook.address() as AddressInfo).port}`;
  const expected = `the change of plan was refused: ${"x".repeat(200)}`;
  // A busy machine may miss the hook's own time limit.
  let said: string | null = null;
  for (let tries = 0; tries < 20 && said !== expected; tries++)
    said = await askHook(url, {} as PlanChange, () => {});
  equal(said, expected);
});
