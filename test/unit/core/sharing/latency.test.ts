import assert from "node:assert/strict";
import { test } from "node:test";
import { defineAccounts, emptySpec, type AccountSpec } from "../../../../src/core/index.ts";
import { PLACE, Rig } from "../rig.ts";

/** An account whose service is measured, and whose metrics are requests to the service of the other one. */
function measured(name: string, other: string): AccountSpec {
  const latency = { subject: "metrics", sampling: 100 };
  return {
    ...emptySpec(name),
    exports: [
      { subject: "svc", responseType: "singleton", threshold: 1000, latency, allowTrace: false },
    ],
    imports: [{ kind: "service", account: other, subject: "svc", to: "metrics", share: false }],
  };
}

test("two services that get each other's metrics do not keep the server busy for ever", () => {
  const rig = new Rig({}, {}, { a: { account: "A" } });
  defineAccounts(rig.engine, [measured("A", "B"), measured("B", "A")]);
  const client = rig.engine.open("client", PLACE, rig.now);
  rig.send(client, `CONNECT {"user":"a","verbose":false}\r\nPUB metrics 1\r\nx\r\nPING\r\n`);
  assert.match(rig.textOf(client.id), /PONG/);
  assert.equal(rig.engine.router.queue.delivered, 1);
});
