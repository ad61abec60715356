/** Work and memory for a line that comes in small pieces grow with its length, not with its square. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ByteWriter } from "../../../../src/core/bytes/byte-writer.ts";
import { PLACE, Rig } from "../rig.ts";

test("a line that comes byte by byte is looked at a fixed number of times", () => {
  const rig = new Rig();
  const leafProtocol = rig.engine.protocols.leaf;
  let looks = 0;
  const mayComeFirst = leafProtocol.mayComeFirst.bind(leafProtocol);
  leafProtocol.mayComeFirst = (link, firstByte) => {
    looks++;
    return mayComeFirst(link, firstByte);
  };
  for (const blanks of [1, 1000]) {
    for (const length of [100, 10_000]) {
      looks = 0;
      const link = rig.engine.open("leaf", { ...PLACE, connectionType: "LEAFNODE" }, rig.now);
      const line = `CONNECT${" ".repeat(blanks)}{"name":"${"n".repeat(length)}"}\r\n`;
      for (const byte of line) rig.send(link, byte);
      assert.equal(link.state, "active", rig.log.join("\n"));
      assert.ok(looks <= 16, `${looks} looks at ${line.length} bytes`);
    }
  }
});

test("a line without an end is refused at its limit, however it is cut", () => {
  for (const piece of [1, 7, 5000]) {
    const rig = new Rig({ maxControlLine: 1024 });
    const link = rig.client();
    const line = `SUB ${"a".repeat(1025)}`;
    for (let at = 0; at < line.length; at += piece) {
      assert.equal(link.state, "active");
      rig.send(link, line.slice(at, at + piece));
    }
    assert.match(rig.textOf(link.id), /maximum control line exceeded/i);
  }
});

test("pieces of one byte take as much memory as one piece", () => {
  const gathered = new ByteWriter();
  for (let i = 0; i < 10_000; i++) gathered.put(Uint8Array.of(i & 255));
  assert.ok(gathered.memory < 20_000);
  assert.equal(gathered.take().length, 10_000);
  assert.equal(gathered.memory, 0);
});

test("a partial payload uses memory for the received bytes, not the announced size", () => {
  const rig = new Rig({ maxPayload: 64 * 1024 * 1024 });
  const listener = rig.client("SUB large 1\r\n");
  const link = rig.client();
  const size = 20_000_000;
  const before = rig.allocated;
  rig.send(link, `PUB large ${size}\r\n`);
  rig.send(link, "x");
  assert.ok(rig.allocated - before < 2_000_000, `${rig.allocated - before} bytes for one`);
  const rest = Buffer.alloc(size + 1, "x");
  rest.write("\r\n", size - 1);
  for (let at = 0; at < rest.length; at += 60_000)
    rig.engine.receive(link.id, rest.subarray(at, at + 60_000), rig.now);
  assert.ok(rig.allocated - before < 4 * size, `${rig.allocated - before} bytes for all`);
  assert.deepEqual([link.inMsgs, listener.outMsgs, listener.outBytes], [1, 1, size]);
});
