import assert from "node:assert/strict";
import { test } from "node:test";
import { describeInfo, describeUnknown } from "../../../../src/core/runtime/log/peer-text.ts";
import { parseFields, INFO } from "../../../../src/core/protocol/connect.ts";

const UNKNOWN: readonly [sent: string, shown: string][] = [
  ["GET /?token=x HTTP/1.1\r\n", '"GET"'],
  ["PBU a 1\r\n", '"PBU"'],
  ["PASS hunter2\r\n", '"PASS"'],
  ["hunter2", '""'],
  ["HUNTER2 X", '""'],
  ["\u0016\u0003\u0001", '"\\x16"'],
  ["\u0010\u001b\u0000\u0004MQTT hunter2", '"\\x10"'],
];

test("the log shows only the verb of an unknown operation, or the byte that identifies another protocol", () => {
  for (const [sent, shown] of UNKNOWN) {
    const bytes = Buffer.from(`xx${sent}`, "latin1");
    assert.equal(describeUnknown(bytes, 2, bytes.length), shown, sent);
  }
});

test("a trace of INFO has its known members, and URLs without passwords, whatever is in them", () => {
  const json = {
    server_name: "s",
    port: 1,
    nonce: "n",
    other: "hunter2",
    ip: 'nats-route://u:a "b @h:1/',
    connect_urls: ["u:p@h:1", "h:2"],
    import: { allow: ["a"], deny: [], more: "hunter2" },
  };
  assert.equal(
    describeInfo(parseFields(JSON.stringify(json), INFO)),
    'INFO {"server_name":"s","port":1,"ip":"nats-route://u:xxxxx@h:1/",' +
      '"connect_urls":["u:xxxxx@h:1","h:2"],"import":{"allow":["a"],"deny":[]}}',
  );
});
