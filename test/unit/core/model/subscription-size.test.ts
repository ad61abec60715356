/** Subscriptions and their strings retain no more heap than they are charged for. */
import assert from "node:assert/strict";
import { defineAccounts, emptySpec } from "../../../../src/core/index.ts";
import { held } from "../heap.ts";
import { PLACE, Rig } from "../rig.ts";
import {
  goQuote,
  type Latin1,
  latin1ToUtf8,
  utf8ToLatin1,
} from "../../../../src/core/bytes/ascii.ts";
import { slowTest } from "../../../support/slow.ts";
import { client, LIMIT, LONG, MB } from "./memory-fixtures.ts";

slowTest("a subscription that gets no message uses about 400 bytes", () => {
  const rig = new Rig({}, {}, { a: { account: "A" } });
  const link = client(rig, "a", "", "PUB a 0\r\n\r\n");
  const before = held();
  const COUNT = 60_000;
  for (let i = 0; i < COUNT; i++) rig.send(link, `SUB many.${i} ${i}\r\n`);
  const each = (held() - before) / COUNT;
  assert.ok(each < 500, `${each.toFixed()} bytes each`);
  assert.equal(rig.engine.account("A").sublist.count, COUNT);
});

/** What a client or a leaf node sends for its Nth subscription, and how many of them would take 16 MB or more. */
const SUBSCRIPTIONS: Readonly<Record<string, readonly [line: string, count: number]>> = {
  "short subjects": ["SUB a.N N", 50_000],
  "subjects that have had a message": ["SUB a.N N\r\nPUB a.N 0\r\n", 30_000],
  "long names of queue groups": [`SUB a ${LONG}N N`, 4000],
  "patterns of many tokens": [`SUB N${".ab.*".repeat(700)} N`, 200],
  "patterns that many imports take": ["SUB in.*.N N", 500],
  "the interest of a leaf node": ["LS+ a.N q 1", 30_000],
  "patterns below which a long one was": [`SUB N.* N\r\nSUB N.*.${LONG} t\r\nunsub t`, 8000],
  "patterns that shared a token with a long one": [
    `SUB a-long-first-token-N.${LONG}.* t\r\nSUB a-long-first-token-N.* N\r\nunsub t`,
    8000,
  ],
  "a leaf node's patterns of many tokens": [`LS+ N${".ab.*".repeat(700)}`, 200],
};

for (const [what, [line, count]] of Object.entries(SUBSCRIPTIONS)) {
  slowTest(`the bound of subscriptions holds for ${what}`, () => {
    const rig = new Rig({ maxSubscriptionMemory: LIMIT, maxCacheSize: MB });
    const imports = Array.from({ length: 100 }, (_, i) => {
      const subject = `in.${i}.>`;
      return { kind: "stream", account: "S", subject, to: subject, allowTrace: false } as const;
    });
    defineAccounts(rig.engine, [{ ...emptySpec("$G"), imports }]);
    const link = rig.engine.open(line.startsWith("LS+") ? "leaf" : "client", PLACE, rig.now);
    rig.send(link, 'CONNECT {"verbose":false,"cluster":"far"}\r\n');
    const before = held();
    let wasRefused = false;
    for (let i = 0; i < count; i++) {
      rig.send(link, `${line.replaceAll("N", String(i))}\r\n`);
      wasRefused ||= rig.textOf(link.id).includes("-ERR 'maximum subscriptions exceeded'");
      rig.written.clear();
    }
    const grown = held() - before;
    assert.ok(grown < 2 * LIMIT, `${(grown / MB).toFixed(1)} MB are held`);
    assert.ok(wasRefused);
    // Used after the measurement, or the collector may take the whole server before it.
    assert.ok(rig.engine.limits.subscriptions.used <= LIMIT);
  });
}

for (const stays of [false, true]) {
  slowTest(
    `the bounds hold for large deny lists of leaf nodes that ${stays ? "stay" : "come and go"}`,
    () => {
      const rig = new Rig({ maxSubscriptionMemory: LIMIT, maxCacheSize: LIMIT });
      const publisher = rig.client();
      const before = held();
      for (let i = 0; i < 40; i++) {
        const link = rig.engine.open("leaf", PLACE, rig.now);
        const denied = [1, 2, 3].map((k) => `d${k}${".*".repeat(2000)}`);
        rig.send(link, `CONNECT ${JSON.stringify({ deny_pub: denied })}\r\nLS+ a.${i}.*\r\n`);
        rig.send(publisher, `PUB a.${i}.x 0\r\n\r\n`);
        assert.ok(stays || rig.textOf(link.id).includes("LMSG"));
        if (!stays) rig.engine.closed(link.id, "Client Closed", rig.now);
      }
      const grown = held() - before;
      assert.ok(grown < 2 * LIMIT, `${(grown / MB).toFixed(1)} MB are held`);
      assert.equal(rig.engine.global.subscriptionBytes > 0, stays);
    },
  );
}

slowTest("text that was converted takes about as much memory as it has characters", () => {
  const before = held();
  const texts = Array.from({ length: 300 }, (_, i) => {
    const bytes = (): Latin1 => utf8ToLatin1(`ü${LONG}${i}`);
    return [bytes(), latin1ToUtf8(bytes()), goQuote(bytes())];
  });
  const grown = held() - before;
  assert.ok(
    grown < 4 * LONG.length * texts.flat().length,
    `${(grown / MB).toFixed(1)} MB are held`,
  );
});
