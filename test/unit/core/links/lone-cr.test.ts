/**
 * A lone CR in a client's line. nats-server takes it for a part of a subject that a client publishes, and for a blank in
 * what servers say to each other: behind a leaf link or a route, `PUB open\\rsecret` would be about something else.
 */
import { deepEqual, doesNotMatch, equal } from "node:assert/strict";
import { test } from "node:test";
import type { TestUser } from "../../../../src/testing/fixtures.ts";
import { PLACE, Rig } from "../rig.ts";

const low: TestUser = {
  account: "$G",
  permissions: {
    publish: { allow: ["open.>", "secret.>"], deny: ["secret.a"] },
    subscribe: { allow: null, deny: [] },
    responses: null,
  },
};
const HEADER = "NATS/1.0\r\n\r\n";

const LINES = [
  "PUB secret.a\r 1\r\nx\r\n",
  "PUB secret.a\rb 1\r\nx\r\n",
  "PUB open.a\r$JS.API.STREAM.DELETE.S 1\r\nx\r\n",
  "PUB open.a\rb c 1\r\nx\r\n",
  `HPUB secret.a\rb 12 13\r\n${HEADER}x\r\n`,
  "SUB open.a\rq 1\r\n",
  "SUB open.b q\r2 1\r\n",
];

for (const line of LINES) {
  test(`means the same here and behind a link: ${JSON.stringify(line)}`, () => {
    const rig = new Rig({}, {}, { low, leaf: { account: "$G" } });
    const leaf = rig.engine.open("leaf", { ...PLACE, connectionType: "LEAFNODE" }, rig.now);
    rig.send(leaf, `CONNECT {"user":"leaf","name":"l","headers":true}\r\nLS+ >\r\n`);
    const before = rig.textOf(leaf.id).length;
    const client = rig.engine.open("client", PLACE, rig.now);
    rig.send(client, `CONNECT {"user":"low","verbose":false,"headers":true}\r\n${line}`);
    const told = rig.textOf(leaf.id).slice(before);
    equal(told.replaceAll("\r\n", "").includes("\r"), false, JSON.stringify(told));
    doesNotMatch(told, /secret|\$JS\.API/);
  });
}

test("a leaf node's lines are read as nats-server reads them", () => {
  const rig = new Rig();
  const leaf = rig.engine.open("leaf", { ...PLACE, connectionType: "LEAFNODE" }, rig.now);
  rig.send(leaf, `CONNECT {"name":"l","headers":true}\r\nLS+ a\rq\r3\r\n`);
  const [sub] = leaf.subs?.values() ?? [];
  deepEqual([sub?.subject, sub?.queue, sub?.weight], ["a", "q", 3]);
});
