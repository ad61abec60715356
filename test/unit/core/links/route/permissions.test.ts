/** Isolation and the cluster's permissions, for messages that cross a route. */
import { doesNotMatch, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { type Member, Mesh } from "./mesh.ts";

const pair = (input: object) => Mesh.of(2, input) as [Member, Member];
const ISOLATED = { leaf: { isolated: true } };

for (const cluster of ["site", ""]) {
  test(`a leaf with the cluster name "${cluster}" does not reach an isolated leaf at another member`, () => {
    const [one, two] = pair(ISOLATED);
    const office = two.client("SUB data 1\r\n");
    const other = two.leaf("other", "LS+ data\r\nLS+ data workers 1\r\n");
    one.leaf(cluster, "LMSG data 6\r\nsecret\r\n");
    one.client("PUB data 4\r\nopen\r\n");
    match(two.taken(office), /secret.*open/s);
    match(two.sentTo(other), /open/);
    doesNotMatch(two.sentTo(other), /secret/);
  });
}

test("a queue group does not choose an isolated leaf for another leaf's message", () => {
  const [one, two] = pair(ISOLATED);
  two.leaf("other", "LS+ jobs workers 1\r\n");
  one.leaf("site", "LMSG jobs | workers 3\r\njob\r\n");
  for (const link of one.engine.links.values()) doesNotMatch(one.sentTo(link), /job\r\n/);
});

test("a queue group skips a leaf that requested isolation at another member", () => {
  const [one, two] = pair({});
  const isolated = two.leaf("isolated", "LS+ jobs workers 50\r\n", true);
  const worker = one.leaf("worker", "LS+ jobs workers 1\r\n");
  one.leaf("site", "LMSG jobs | workers 3\r\njob\r\n".repeat(20));
  equal(one.sentTo(worker).match(/job\r\n/g)?.length, 20);
  one.send(worker, "LS- jobs workers\r\n");
  one.client("PUB jobs 4\r\nopen\r\n");
  match(two.sentTo(isolated), /open/);
  doesNotMatch(two.sentTo(isolated), /job\r\n/);
  two.send(isolated, "LS- jobs workers\r\n");
  match(one.taken(one.client("SUB box 1\r\nPUB jobs box 0\r\n\r\n")), /503/);
});

test("a leaf's messages cross a route whole, in each form of LMSG", () => {
  const [one, two] = pair({});
  const office = two.client("SUB plain 1\r\nSUB jobs workers 2\r\n");
  const [header, large] = ["NATS/1.0\r\n\r\n", "x".repeat(100_000)];
  const forms = [
    ["LMSG plain 1\r\nx", "MSG plain 1 1\r\nx"],
    ["LMSG plain box 0\r\n", "MSG plain 1 box 0\r\n"],
    ["LMSG jobs + box workers 1\r\nx", "MSG jobs 2 box 1\r\nx"],
    [`HMSG jobs | workers 12 13\r\n${header}x`, `HMSG jobs 2 12 13\r\n${header}x`],
    [`HMSG plain box 12 12\r\n${header}`, `HMSG plain 1 box 12 12\r\n${header}`],
    [`LMSG plain 100000\r\n${large}`, `MSG plain 1 100000\r\n${large}`],
  ];
  for (const cluster of ["site", ""]) {
    const leaf = one.leaf(cluster);
    for (const [sent, received] of forms) {
      one.send(leaf, `${sent}\r\n`);
      equal(two.taken(office), `${received}\r\n`);
    }
  }
});

for (const rule of ["import", "export"]) {
  test(`a cluster's ${rule} applies to each message of a wider subscription`, () => {
    const mesh = new Mesh();
    const open = { allow: null, deny: [] };
    const rules = { allow: ["orders.*"], deny: ["orders.no"] };
    const permissions = { import: open, export: open, [rule]: rules };
    const [limited, other] = [mesh.member("S1", { route: { permissions } }), mesh.member("S2")];
    mesh.dial(limited, other);
    const [from, to] = rule === "import" ? [other, limited] : [limited, other];
    const subscriber = to.client("SUB orders.> 1\r\n");
    // Repeated lines take the fast path.
    const thrice = (subject: string): string => `PUB ${subject} 1\r\nx\r\n`.repeat(3);
    from.client(["orders.eu", "orders.eu.secret", "orders.no", "orders.eu"].map(thrice).join(""));
    equal(to.taken(subscriber), "MSG orders.eu 1 1\r\nx\r\n".repeat(6));
  });
}
