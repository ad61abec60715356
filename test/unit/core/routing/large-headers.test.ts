/** The server reads a bounded part of a header block, and what it has not read has no say. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { PLACE, Rig } from "../rig.ts";

/** What a subscriber gets of a leaf node's request with these headers. */
function delivered(lines: string): string {
  const rig = new Rig();
  let traces = 0;
  rig.engine.observer = { traced: () => void traces++ };
  const receiver = rig.client("SUB a 1\r\n");
  rig.written.clear();
  const leaf = rig.engine.open("leaf", PLACE, rig.now);
  const block = `NATS/1.0\r\n${lines}\r\n`;
  rig.send(
    leaf,
    `CONNECT {"headers":true}\r\nHMSG a r ${block.length} ${block.length}\r\n${block}\r\n`,
  );
  assert.deepEqual([leaf.state, traces], ["active", 0]);
  return rig.textOf(receiver.id);
}

for (const [what, lines] of Object.entries({
  "too deep": `Nats-Request-Info: {"acc":"SYS","a":${"[".repeat(15_000)}${"]".repeat(15_000)}}\r\n`,
  "too long": `Nats-Request-Info: {"acc":"SYS","a":"${"a".repeat(40_000)}"}\r\n`,
  "there too often": 'Nats-Request-Info: {"acc":"SYS"}\r\n'.repeat(1000),
})) {
  test(`a request info header that is ${what} is removed, and the message arrives`, () => {
    const text = delivered(`Mine: 1\r\n${lines}`);
    assert.match(text, /Mine: 1/);
    assert.ok(!text.includes("SYS") && text.length < 200);
  });
}

for (const [what, lines] of Object.entries({
  "behind too many headers": `${"a: 1\r\n".repeat(1025)}Nats-Trace-Dest: secret\r\n`,
  "longer than a protocol line": `Nats-Trace-Dest: secret${"t".repeat(5000)}\r\n`,
})) {
  test(`no server traces to a destination that is ${what}`, () => {
    const text = delivered(lines);
    assert.ok(text.includes("Nats-Trace-Dest: trace disabled") && !text.includes("secret"));
    assert.equal(delivered(`${lines}Nats-Trace-Only: true\r\n`), "");
  });
}
