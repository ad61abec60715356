/** A tap gets its subscription's deliveries, and the client all others, wherever the reads are split. */
import { deepEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import { connect } from "@nats-io/transport-node";
import { tap } from "../../../src/office/manager/audit/tap.ts";
import { frondServer } from "../servers.ts";
import { startHub } from "./office.ts";

const HEADER = "NATS/1.0\r\nA: b\r\n\r\n";

test("each frame arrives once and in order", async (t) => {
  const servers = await startHub(t, frondServer, 1, ["enabled"]);
  const nc = await connect({ servers, user: "u0", pass: "p" });
  t.after(() => nc.close());
  const got: string[] = [];
  const [own, other] = ["own", "other"].map((name) =>
    nc
      .subscribe(name, { callback: (_, msg) => void got.push(`${msg.subject} ${msg.reply}`) })
      .getID(),
  );
  await nc.flush();
  let tapped = 0;
  tap(nc, own ?? 0, (subject, reply) => {
    tapped++;
    got.push(`${Buffer.from(subject).toString()} ${Buffer.from(reply).toString()}`);
  });
  const frame = (line: string, body = ""): string =>
    `HMSG ${line} ${HEADER.length} ${HEADER.length + body.length}\r\n${HEADER}${body}\r\n`;
  const input = Buffer.from(
    frame(`a ${own} r1`) +
      frame(`b ${other} r2`, `\r\n${frame(`forged ${own} r`)}`) +
      frame(`c ${own} `) +
      `MSG d ${own} r4 0\r\n\r\n` +
      frame(`é ${own} r5`),
  );
  const { parser } = (nc as unknown as { protocol: { parser: { parse(bytes: Buffer): void } } })
    .protocol;
  for (let at = 0; at < input.length; at++) {
    for (const part of [input.subarray(0, at), input.subarray(at)]) parser.parse(part);
    deepEqual(got.splice(0), ["a r1", "b r2", "c ", "d r4", "é r5"], `split at ${at}`);
  }
  ok(tapped > input.length);
});
