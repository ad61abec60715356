/** A client that becomes another user keeps nothing of the one that it was. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { defineAccounts, emptySpec, type Link } from "../../../../src/core/index.ts";
import type { TestUser } from "../../../../src/testing/fixtures.ts";
import { PLACE, Rig } from "../rig.ts";

const responder = (account: string): TestUser => ({
  account,
  permissions: {
    publish: { allow: ["ask"], deny: [] },
    subscribe: { allow: null, deny: [] },
    responses: { max: -1, expires: -1 },
  },
});

function client(rig: Rig, user: string, text: string): Link {
  const link = rig.engine.open("client", PLACE, rig.now);
  rig.send(link, `CONNECT {"user":"${user}","headers":true}\r\n${text}`);
  return link;
}

test("a second CONNECT does not pass response permissions to the new user", () => {
  const rig = new Rig({}, {}, { a: responder("A"), b: responder("B") });
  const link = client(rig, "a", "SUB ask 1\r\nPUB ask admin 0\r\n\r\nPUB admin 0\r\n\r\n");
  assert.doesNotMatch(rig.textOf(link.id), /-ERR/);
  rig.send(link, 'CONNECT {"user":"b"}\r\nPUB admin 0\r\n\r\n');
  assert.match(rig.textOf(link.id), /Permissions Violation for Publish to "admin"/);
});

test("a service sees the new requester after a second CONNECT", () => {
  const rig = new Rig({}, {}, { g: { account: "$G" }, s: { account: "S" } });
  const imports = [
    { kind: "service", account: "S", subject: "ask", to: "ask", share: true },
  ] as const;
  defineAccounts(rig.engine, [{ ...emptySpec("$G"), imports }]);
  const [service, link] = [client(rig, "s", "SUB ask 1\r\n"), client(rig, "g", "")];
  for (const name of ["one", "two"])
    rig.send(link, `CONNECT {"name":"${name}"}\r\nPUB ask r 0\r\n\r\n`);
  assert.match(rig.textOf(service.id), /"name":"one".*"name":"two"/s);
});
