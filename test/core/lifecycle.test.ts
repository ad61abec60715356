/** States change by their tables alone, and memory that is lent is counted. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { BufferPool } from "../../src/core/bytes/pool.ts";
import { Rig } from "./rig.ts";

test("an event that a link's state does not list throws", () => {
  const rig = new Rig();
  const link = rig.client();
  assert.equal(link.state, "active");
  assert.throws(() => link.enter("end"), /a link that is accepted cannot "end"/);
  rig.engine.close(link, "Client Closed");
  assert.equal(link.state, "closed");
  for (const event of ["accept", "connect", "close"] as const)
    assert.throws(() => link.enter(event), /a link that is closed/);
});

test("a buffer that was given back is neither held nor given back again", () => {
  const pool = new BufferPool(
    4096,
    (length) => new Uint8Array(length),
    () => {},
  );
  const slab = pool.fit(4000);
  slab.drop();
  assert.throws(() => slab.hold(), /free/);
  assert.throws(() => slab.drop(), /given back twice/);
});
