/** An iterator that rests keeps every table that its Map outgrows, and all that stood in them: no walk may be left half-way. */
import { ok } from "node:assert/strict";
import { defineAccounts, emptySpec, type Link } from "../../../../src/core/index.ts";
import { held } from "../heap.ts";
import { type Member, Mesh } from "../links/route/mesh.ts";
import { PLACE, Rig } from "../rig.ts";
import { slowTest } from "../../../support/slow.ts";

const MAX = 4 * 1024 * 1024;
const LONG = "n".repeat(1000);

function leavesNothing(round: (i: number) => void): void {
  for (let i = 0; i < 2000; i++) round(i);
  const before = held();
  for (let i = 0; i < 20_000; i++) round(i);
  const grown = held() - before;
  ok(grown < MAX, `${grown} bytes`);
}

slowTest("a paused scan for requests whose wildcard was removed does not accumulate memory", () => {
  const rig = new Rig({}, {}, { s: { account: "S" }, a: { account: "A" } });
  const offer = { subject: "svc", responseType: "singleton", threshold: 120_000 } as const;
  defineAccounts(rig.engine, [
    { ...emptySpec("S"), exports: [{ ...offer, latency: null, allowTrace: false }] },
    {
      ...emptySpec("A"),
      imports: [{ kind: "service", account: "S", subject: "svc", to: "svc", share: false }],
    },
  ]);
  const join = (user: string, text: string): Link => {
    const link = rig.engine.open("client", PLACE, rig.now);
    rig.send(link, `CONNECT {"verbose":false,"user":"${user}"}\r\n${text}`);
    return link;
  };
  join("s", "SUB svc 1\r\n");
  const asking = join("a", "SUB box 1\r\nPUB svc box 0\r\n\r\nSUB other.* 2\r\nUNSUB 2\r\n");
  leavesNothing((i) => {
    // A few are open at any time.
    const reply = `${LONG}${i}`;
    rig.send(
      asking,
      `SUB ${reply} s${i % 9}\r\nPUB svc ${reply} 0\r\n\r\nUNSUB s${(i + 1) % 9}\r\n`,
    );
    rig.written.clear();
  });
  ok(asking.state === "active");
});

slowTest(
  "a paused count of a cluster's interest for a closed leaf node does not accumulate memory",
  () => {
    const [here] = Mesh.of(1) as [Member];
    const client = here.client(Array.from({ length: 20_000 }, (_, i) => `SUB s ${i}\r\n`).join(""));
    const leaf = here.engine.open("leaf", PLACE, 0);
    here.feed(leaf, 'CONNECT {"name":"l"}\r\n');
    ok(leaf.leaf?.unannounced, "the walk has begun");
    here.engine.close(leaf, "Client Closed");
    while (!here.engine.scheduler.jobs.isEmpty) here.engine.advance(here.engine.now);
    leavesNothing(() => here.send(client, "SUB s x\r\nUNSUB x\r\n".repeat(20)));
    ok(client.state === "active");
  },
);
