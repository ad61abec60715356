/** What an unfinished control line may cost. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isOpen } from "../../../../src/core/index.ts";
import { Rig } from "../rig.ts";

for (const verb of ["CONNECT", "PUB", "SUB", "INFO"]) {
  test(`endless blanks after ${verb} exceed max_control_line`, () => {
    const rig = new Rig();
    const link = rig.client();
    const blanks = " ".repeat(32 * 1024);
    rig.send(link, verb);
    for (let i = 0; i < 64 && isOpen(link); i++) rig.send(link, blanks);
    assert.equal(link.shutdown.reason, "Maximum Control Line Exceeded");
  });
}

test("up to max_control_line blanks before an argument are not counted", () => {
  const rig = new Rig();
  const sub = rig.client("SUB foo 1\r\n");
  const link = rig.client("PUB");
  rig.send(link, " ".repeat(4000));
  rig.send(link, " foo 2\r\nhi\r\n");
  assert.match(rig.textOf(sub.id), /MSG foo 1 2\r\nhi\r\n/);
});
