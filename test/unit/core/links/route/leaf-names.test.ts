/** Leaf nodes choose the name of their cluster, and members of another cluster are told it: it must stay a name. */
import { doesNotMatch, equal } from "node:assert/strict";
import { test } from "node:test";
import { remoteSpec } from "../../../../../src/testing/fixtures.ts";
import { Mesh } from "./mesh.ts";

/** Each would be an order of its own to another member, or shift what stands behind it. */
const ORDERS = [
  "x\r\nRMSG\tA\tsecret\t3\r\nbad",
  "x\tA\tsecret\r\nRS+\tB",
  "x\ny",
  "x\ry",
  "x\ty",
  "x y",
  "\u0000",
  "_",
];

for (const cluster of ORDERS) {
  test(`a leaf node of cluster ${JSON.stringify(cluster)} is refused`, () => {
    const [one, two] = Mesh.of(2);
    if (one === undefined || two === undefined) return;
    const victim = two.client("SUB secret 1\r\n", "a");
    const place = { host: "127.0.0.1", port: 2, connectionType: "LEAFNODE" } as const;
    const link = one.engine.open("leaf", place, 1_000_000);
    const names = JSON.stringify({ name: "l", server_id: "NL", cluster, headers: true });
    one.send(link, `CONNECT ${names}\r\nLS+ foo\r\nLMSG foo 1\r\nx\r\n`);
    equal(link.shutdown.reason, "Protocol Violation");
    equal(two.taken(victim), "");
    equal([...two.engine.links.values()].filter(({ route }) => route !== null).length, 1);
    doesNotMatch(two.log.join("\n"), /Parse Error/);
  });
}

test("a hub's cluster name is validated too", () => {
  const [member] = Mesh.of(1);
  if (member === undefined) return;
  for (const cluster of ORDERS) {
    const place = { host: "127.0.0.1", port: 2, connectionType: "LEAFNODE" } as const;
    const link = member.engine.open("leaf", place, 1_000_000, remoteSpec({}));
    const info = {
      server_id: "H",
      client_id: 1,
      leafnode_urls: [],
      info_on_connect: true,
      cluster,
    };
    member.send(link, `INFO ${JSON.stringify(info)}\r\n`);
    equal(link.shutdown.reason, "Protocol Violation", JSON.stringify(cluster));
  }
});

test("nothing is kept of the clusters of leaf nodes that have gone", () => {
  const [member] = Mesh.of(1, { route: {} });
  if (member === undefined) return;
  const { members } = member.engine.global.interest;
  const before = members?.origins;
  for (let i = 0; i < 100; i++) {
    const leaf = member.leaf(`c${i}`, "LS+ foo\r\nLS+ foo q 2\r\n");
    member.engine.closed(leaf.id, "Client Closed", 1_000_000);
  }
  equal(members?.origins, before);
});
