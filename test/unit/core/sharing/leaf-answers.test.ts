/** What a leaf node may send only as an answer goes where a requester said: so never to JetStream, under whatever name. */
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { defineAccounts, emptySpec, type Link } from "../../../../src/core/index.ts";
import { PLACE, Rig } from "../rig.ts";

const ANSWERS_ONLY = {
  publish: { allow: ["ok"], deny: [] },
  subscribe: { allow: ["svc"], deny: [] },
  responses: { max: 1, expires: 60_000 },
};

for (const [reply, arrives] of [
  ["JSA.PURGE", 0],
  ["mapped.PURGE", 0],
  ["box", 1],
] as const)
  test(`an answer to ${reply} ${arrives === 1 ? "arrives" : "goes nowhere"}`, () => {
    const rig = new Rig(
      {},
      {},
      { j: { account: "J" }, a: { account: "A" }, r: { account: "A", permissions: ANSWERS_ONLY } },
    );
    const api = { subject: "$JS.API.>", responseType: "singleton", threshold: 120_000 } as const;
    defineAccounts(rig.engine, [
      { ...emptySpec("J"), exports: [{ ...api, latency: null, allowTrace: false }] },
      {
        ...emptySpec("A"),
        imports: [
          { kind: "service", account: "J", subject: api.subject, to: "JSA.>", share: false },
        ],
        mappings: [
          {
            source: "mapped.>",
            destinations: [{ subject: api.subject, weight: 100, cluster: "" }],
          },
        ],
      },
    ]);
    const join = (kind: "client" | "leaf", user: string, text: string): Link => {
      const link = rig.engine.open(kind, PLACE, rig.now);
      rig.send(link, `CONNECT {"user":"${user}","verbose":false}\r\n${text}`);
      return link;
    };
    const jetstream = join("client", "j", "SUB $JS.> 1\r\n");
    const leaf = join("leaf", "r", "LS+ svc\r\n");
    const asker = join("client", "a", `SUB $JS.> 1\r\nSUB box 2\r\nPUB svc ${reply} 0\r\n\r\n`);
    rig.send(leaf, `LMSG ${reply} back 0\r\n\r\n`);
    deepEqual([leaf.outMsgs, jetstream.outMsgs, asker.outMsgs], [1, 0, arrives]);
  });
