/** The repeated-publish fast path gives a leaf link the same bytes and counts as the usual path. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { RemoteSpec } from "../../../../src/core/index.ts";
import { Rig } from "../rig.ts";

const INFO = 'INFO {"server_id":"HUB","client_id":1,"leafnode_urls":[],"headers":true}\r\n';

/** Publishes bursts to a hub that reads late. Any `separator` operation prevents a run. */
function outcome(spec: Partial<RemoteSpec>, interest: string, separator: string) {
  const rig = new Rig({ noStall: true });
  const hub = rig.remote(spec);
  rig.send(hub, `${INFO}PING\r\n${interest}`);
  const client = rig.client();
  let sent = 0;
  for (const size of [0, 8, 1000, 8, 1000, 1000, 20_000, 1000, 8]) {
    const message = (): string =>
      `PUB a.b ${size}\r\n${String(sent++).padStart(size, "x").slice(0, size)}\r\n${separator}`;
    rig.send(client, Array.from({ length: size > 1000 ? 10 : 300 }, message).join(""));
  }
  for (let i = 0; i < 100; i++) rig.send(hub, "PONG\r\n");
  return {
    messages: rig.textOf(hub.id).match(/LMSG .*\r\n.*\r\n/g) ?? [],
    counts: [client.inMsgs, client.inBytes, hub.outMsgs, hub.outBytes],
    dropped: hub.paced?.droppedMsgs,
    state: hub.state,
  };
}

const CASES: Record<string, [Partial<RemoteSpec>, string]> = {
  "plain interest": [{}, "LS+ a.*\r\n"],
  "a queue group": [{}, "LS+ a.b q 1\r\n"],
  "plain interest and a queue group": [{}, "LS+ a.b\r\nLS+ a.b q 1\r\n"],
  deny_exports: [{ denyExports: ["a.b"] }, "LS+ a.*\r\n"],
  "the drop policy": [{ maxPending: 100_000, pendingPolicy: "drop" }, "LS+ a.b\r\n"],
};

for (const [name, [spec, interest]] of Object.entries(CASES))
  test(`repeated publishes to a leaf link with ${name}`, () => {
    const repeated = outcome(spec, interest, "");
    assert.deepEqual(repeated, outcome(spec, interest, "PONG\r\n"));
    assert.equal(repeated.messages.length === 0, "denyExports" in spec);
    assert.equal(repeated.dropped !== 0, "maxPending" in spec);
  });
