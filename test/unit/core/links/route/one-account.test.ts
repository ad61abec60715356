/** A fault of one account's message stays with that message, and leaves the route open. */
import { equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { utf8ToLatin1 } from "../../../../../src/core/bytes/ascii.ts";
import { defineAccounts, emptySpec } from "../../../../../src/core/index.ts";
import { Mesh } from "./mesh.ts";

function pair() {
  const mesh = new Mesh();
  const [one, two] = [
    mesh.member("S1", { route: { poolSize: -1 } }),
    mesh.member("S2", { route: { poolSize: -1 } }),
  ];
  const [route] = mesh.dial(one, two);
  return { one, two, route };
}

test("an exception while delivering a routed message costs only that message", () => {
  const { one, route } = pair();
  const client = one.client("SUB in 1\r\n", "b");
  one.engine.subscribeInternal(one.engine.account("A"), utf8ToLatin1("in"), "", () => {
    throw new Error("broken");
  });
  one.send(route, `${"RMSG A in 1\r\na\r\n".repeat(3)}RMSG B in 1\r\nb\r\n`);
  equal(route.state, "active");
  equal(one.taken(client), "MSG in 1 1\r\nb\r\n");
  ok(one.log.some((line) => line.includes("broken")));
});

test("only a peer's error about one account's message or interest leaves the route open", () => {
  const { one, route } = pair();
  one.send(route, `-ERR 'Permissions Violation for Publish to "_GR_.x"'\r\n`);
  one.send(route, "-ERR 'Invalid Subscription'\r\n");
  equal(route.state, "active");
  one.send(route, "-ERR 'Stale Connection'\r\n");
  equal(route.state, "closed");
});

test("a server's reply that no peer would take does not cross", () => {
  const { one, two, route } = pair();
  const client = two.client("SUB in 1\r\n", "a");
  const message = {
    account: one.engine.account("A"),
    subject: utf8ToLatin1("in"),
    reply: "" as const,
  };
  const payload = new Uint8Array(66 * 1024 * 1024);
  one.engine.publish({ ...message, header: null, payload, source: null, queues: null }, 1_000_000);
  one.client("PUB in 1\r\nx\r\n", "a");
  equal(route.state, "active");
  equal(two.taken(client), "MSG in 1 1\r\nx\r\n");
  match(one.log.join("\n"), /server_message/);
});

test("another account's long import is not announced to the exporter's leaf node", () => {
  const { one } = pair();
  const leaf = one.leaf("LC");
  const subject = "x".repeat(70_000);
  const imports = [
    { kind: "stream", account: "$G", subject, to: subject, allowTrace: false } as const,
  ];
  defineAccounts(one.engine, [{ ...emptySpec("A"), imports }]);
  one.client("SUB > 1\r\n", "a");
  equal(one.taken(leaf).includes(subject), false);
  match(one.log.join("\n"), /server_line/);
});
