/** A limit of subscriptions holds for who is connected already, clients and leaf nodes alike. */
import { equal } from "node:assert/strict";
import { test } from "node:test";
import { defineAccounts, emptySpec } from "../../../../src/core/index.ts";
import { PLACE, Rig } from "../rig.ts";

const THREE = { client: "SUB a 1\r\nSUB b 2\r\nSUB c 3\r\n", leaf: "LS+ a\r\nLS+ b\r\nLS+ c\r\n" };

for (const kind of ["client", "leaf"] as const) {
  test(`a ${kind} whose user may have no subscription is closed`, () => {
    const rig = new Rig({}, {}, { u: { account: "A", maxSubscriptions: 0 } });
    const link = rig.engine.open(kind, PLACE, rig.now);
    rig.send(link, 'CONNECT {"user":"u"}\r\n');
    equal(link.state, "active");
    rig.engine.advance(rig.now + 100);
    equal(link.state === "active", false);
  });

  for (const [most, stays] of [
    [4, true],
    [2, false],
  ] as const)
    test(`a ${kind} with three subscriptions ${stays ? "stays" : "is closed"} when the limit becomes ${most}`, () => {
      const rig = new Rig({}, {}, { u: { account: "A" } });
      const link = rig.engine.open(kind, PLACE, rig.now);
      rig.send(link, `CONNECT {"user":"u"}\r\n${THREE[kind]}`);
      const spec = emptySpec("A");
      defineAccounts(rig.engine, [{ ...spec, limits: { ...spec.limits, maxSubscriptions: most } }]);
      rig.engine.refreshLimits(link);
      rig.engine.advance(rig.now + 100);
      equal(link.state === "active", stays);
    });
}
