/** IP addresses as keys of per-address limits. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { networkOf, plainAddress } from "../../../../src/core/index.ts";

test("addresses that one party controls have the same network", () => {
  assert.equal(networkOf("2001:db8::1"), networkOf("2001:0DB8:0:0:ffff::2"));
  assert.equal(networkOf("fe80::1%eth0"), networkOf("fe80::2%eth0"));
  assert.equal(networkOf("::ffff:192.0.2.1"), networkOf("192.0.2.1"));
  assert.notEqual(networkOf("2001:db8::1"), networkOf("2001:db8:0:1::1"));
  assert.notEqual(networkOf("::ffff:192.0.2.1"), networkOf("::ffff:192.0.2.2"));
});

test("a plain address has no port and no IPv4 prefix", () => {
  const texts = ["::ffff:192.0.2.1", "192.0.2.1:80", "[2001:db8::1]:80", "::1", undefined];
  assert.deepEqual(texts.map(plainAddress), ["192.0.2.1", "192.0.2.1", "2001:db8::1", "::1", ""]);
});
