/** Which of an account's links into one cluster stays. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isOpen } from "../../../../src/core/index.ts";
import { Rig } from "../rig.ts";

const infoOf = (server: string): string =>
  `INFO {"server_id":"${server}","client_id":1,"cluster":"C","info_on_connect":true} \r\n`;
const ANSWER = `INFO {"connect_info":true,"remote_account":"$G"} \r\n`;

test("an established link stays when an older attempt completes its handshake", () => {
  const rig = new Rig();
  const [slow, quick] = [rig.remote(), rig.remote()];
  rig.send(quick, infoOf("H2") + ANSWER);
  rig.send(slow, infoOf("H1") + ANSWER);
  assert.deepEqual([isOpen(slow), isOpen(quick)], [false, true]);
});
