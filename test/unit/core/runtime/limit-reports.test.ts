/** Operators see which bound took effect, under the name of its option, and for whom. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { EngineOptions } from "../../../../src/core/index.ts";
import { Rig } from "../rig.ts";

const REACHED: readonly [bound: string, options: Partial<EngineOptions>, sent: string][] = [
  ["max_payload", { maxPayload: 3 }, "PUB a 4\r\n"],
  ["max_control_line", { maxControlLine: 64 }, `SUB ${"a".repeat(99)} 1\r\n`],
  ["max_sub_tokens", { maxSubTokens: 2 }, "SUB a.b.c 1\r\n"],
  ["json_levels", {}, `CONNECT {"x":${"[".repeat(1001)}${"]".repeat(1001)}}\r\n`],
  ["max_subscriptions", { maxSubscriptions: 1 }, "SUB a 1\r\nSUB b 2\r\n"],
];

for (const [bound, options, sent] of REACHED) {
  test(`${bound} is counted for the account, and logged`, () => {
    const rig = new Rig(options);
    const before = rig.log.length;
    rig.send(rig.client(), sent);
    const reached = [...rig.engine.limits.reached];
    assert.deepEqual(
      reached.map(({ bound: name, account, times }) => [name, account, times]),
      [[bound, "$G", 1]],
    );
    assert.ok(rig.log.length > before);
  });
}
