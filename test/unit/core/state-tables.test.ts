/** States change by their tables alone, and memory that is lent is counted. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { BufferPool } from "../../../src/core/bytes/buffer-pool.ts";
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

test("a released buffer cannot be retained or released again", () => {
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

const HUB_INFO =
  'INFO {"server_id":"hub","client_id":1,"leafnode_urls":[],"info_on_connect":true}\r\n';
const SECOND_INFO = 'INFO {"connect_info":true}\r\n';

test("a dialled leaf link is registered at the hub's second INFO, and still says so when closed", () => {
  const rig = new Rig();
  const link = rig.remote();
  assert.deepEqual([link.phase, link.hasConnect], ["awaitingInfo", false]);
  rig.send(link, HUB_INFO);
  assert.deepEqual([link.phase, link.hasConnect, link.isRegistered], ["accepted", true, false]);
  rig.send(link, SECOND_INFO);
  assert.equal(link.phase, "registered");
  rig.engine.close(link, "Client Closed");
  assert.deepEqual([link.phase, link.isRegistered], ["closed", true]);
});

test("a dialled leaf link without usable credentials is closed and never registered", () => {
  const rig = new Rig();
  const link = rig.remote({ credentials: () => assert.fail("malformed") });
  rig.send(link, HUB_INFO + SECOND_INFO);
  assert.deepEqual([link.phase, link.isRegistered], ["closed", false]);
});
