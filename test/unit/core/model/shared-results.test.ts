/** Subjects with many receivers share one result while other subscriptions come and go. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { held } from "../heap.ts";
import { Rig } from "../rig.ts";
import { client, MB } from "./memory-fixtures.ts";

const subscriptions = (count: number): string =>
  Array.from({ length: count }, (_, i) => `SUB a.* ${i}\r\n`).join("");

/** What a client does before it publishes on each new subject. */
const CHANGES: Readonly<Record<string, string>> = {
  "another subject": "SUB b z\r\nPUB b 0\r\n\r\nUNSUB z\r\n",
  "another pattern": "SUB b.* z\r\nUNSUB z\r\n",
  "a subject below the wildcard": "SUB a.b z\r\nPUB a.b 0\r\n\r\nUNSUB z\r\n",
  "the same wildcard": "SUB a.* z\r\nUNSUB z\r\n",
  "the same wildcard, with a limit": "UNSUB 0 1000000\r\n",
};

for (const [name, change] of Object.entries(CHANGES)) {
  test(`new subjects keep no copy of their receivers after an UNSUB of ${name}`, () => {
    const rig = new Rig({}, {}, { a: { account: "A" } });
    const link = client(
      rig,
      "a",
      "",
      `CONNECT {"user":"a","echo":false,"verbose":false}\r\n${subscriptions(600)}`,
    );
    const before = held();
    for (let i = 0; i < 1000; i++) rig.send(link, `${change}PUB a.${i} 0\r\n\r\n`);
    const growth = held() - before;
    assert.equal(link.account.subscriptionCount, 600);
    assert.ok(growth < 3 * MB, `${growth} bytes`);
  });
}

test("a shared result follows each change of its own patterns", () => {
  const rig = new Rig({}, {}, { a: { account: "A" } });
  const reader = client(rig, "a", "", `${subscriptions(20)}SUB > all\r\n`);
  const writer = client(rig, "a", "", "");
  let subject = 0;
  const receiversAfter = (change: string): number => {
    rig.send(reader, `${change}SUB b z\r\nUNSUB z\r\n`);
    const before = reader.outMsgs;
    rig.send(writer, `PUB a.${subject++} 0\r\n\r\n`);
    return reader.outMsgs - before;
  };
  const changes = ["", "UNSUB 0\r\n", "UNSUB all\r\n", "UNSUB 1 4\r\n", "", "SUB *.* new\r\n"];
  assert.deepEqual(changes.map(receiversAfter), [21, 20, 19, 19, 18, 19]);
});
