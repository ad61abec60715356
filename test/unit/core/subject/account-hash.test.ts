/** Functions that stand for accounts in subjects, where they are used and what they become. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { withAccountHashes } from "../../../../src/core/index.ts";
import { linkPair } from "../../../../src/testing/index.ts";

/** As nats-server 2.15.3 names account `A`. */
const A = "NUmM6cRx";
const accounts = { account: "A", imported: "B", leafRemote: "C" };

const hashOf = (name: string): string => {
  const made = withAccountHashes("{{account-hash()}}", { account: name });
  assert.ok(typeof made === "string");
  return made;
};

test("each function becomes the hash of its account, other functions stay", () => {
  assert.equal(hashOf("A"), A);
  for (const [given, want] of [
    ["foo.{{account-hash()}}.>", `foo.${A}.>`],
    ["foo.{{ Account-Hash( ) }}", `foo.${A}`],
    ["{{account-hash-import()}}.x", `${hashOf("B")}.x`],
    ["{{account-hash-leaf-remote()}}", hashOf("C")],
    ["{{wildcard(1)}}.{{account-hash()}}", `{{wildcard(1)}}.${A}`],
    ["plain", "plain"],
  ] as const) {
    assert.equal(withAccountHashes(given, accounts), want);
  }
});

test("bad arguments and unknown accounts are errors, but the hub's account may be resolved later", () => {
  const fault = (subject: string): unknown => withAccountHashes(subject, { account: "A" });
  const where = "invalid mapping destination:";
  assert.deepEqual(fault("x.{{account-hash(a,b)}}"), {
    fault: `${where} too many arguments passed to the function in {{account-hash(a,b)}}`,
  });
  assert.deepEqual(fault("{{account-hash-import()}}"), {
    fault: `${where} function is not available in this context in {{account-hash-import()}}`,
  });
  const later = "{{account-hash-leaf-remote()}}";
  assert.equal(withAccountHashes(later, { account: "A", leafRemote: null }), later);
});

test("deny lists of a remote name accounts by their hash, on both ends of the link", () => {
  const { sim, hub, leaf } = linkPair({
    hub: { users: { "": { account: "HUB" } } },
    leaf: { users: { "": { account: "LEAF" } } },
    remote: {
      account: "LEAF",
      denyExports: ["out.{{account-hash()}}", "out.{{account-hash-leaf-remote()}}"],
      denyImports: ["in.{{account-hash()}}", "in.{{account-hash-leaf-remote()}}"],
    },
  });
  const above = sim.client(hub);
  const below = sim.client(leaf);
  const up = above.subscribe("out.*");
  const down = below.subscribe("in.*");
  sim.run(500);
  for (const name of ["HUB", "LEAF", "OTHER"]) {
    below.publish(`out.${hashOf(name)}`, name);
    above.publish(`in.${hashOf(name)}`, name);
  }
  sim.run(500);
  for (const sub of [up, down])
    assert.deepEqual(
      sub.received.map((m) => m.body),
      ["OTHER"],
    );
  const refused = [...hub.engine.account("HUB").leaves].map((link) => link.leaf?.refusedOut);
  assert.deepEqual(refused, [2]);
});
