/** A direct batch of a large stream, which the hub may begin only after the timeout. */
import { deepEqual } from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { createInterface } from "node:readline";
import { test, type TestContext } from "node:test";
import { connect } from "@nats-io/transport-node";
import { JetStreamApi } from "../../../src/office/manager/api.ts";
import { readDirectly } from "../../../src/office/manager/scan.ts";

const BATCH = [
  "NATS/1.0\r\nNats-Stream: S\r\nNats-Subject: a\r\nNats-Sequence: 7\r\nNats-Time-Stamp: 2027-01-01T00:00:00Z\r\nNats-Num-Pending: 0\r\nNats-Last-Sequence: 0\r\n\r\n",
  "NATS/1.0 204 EOB\r\nNats-Num-Pending: 0\r\nNats-Last-Sequence: 7\r\n\r\n",
];

/** The hub sends these headers when it gets the next PING, and then its PONG. */
async function read(t: TestContext, headers: readonly string[]): Promise<unknown[]> {
  const hub = createServer((socket) => {
    let reply = "";
    socket.write('INFO {"version":"2.15.3","headers":true,"proto":1,"max_payload":65536}\r\n');
    createInterface({ input: socket }).on("line", (line) => {
      const [verb, , inbox = ""] = line.split(" ");
      if (verb === "PUB") reply = inbox;
      if (verb !== "PING") return;
      const frames = headers.map(
        (one) => `HMSG ${reply} 1 ${one.length} ${one.length}\r\n${one}\r\n`,
      );
      socket.write(`${reply === "" ? "" : frames.join("")}PONG\r\n`);
    });
  }).listen(0, "127.0.0.1");
  t.after(() => hub.close());
  await once(hub, "listening");
  const nc = await connect({ servers: `127.0.0.1:${(hub.address() as AddressInfo).port}` });
  const seqs: number[] = [];
  try {
    const api = new JetStreamApi(nc, { timeout: 500 });
    const take = ({ seq }: { seq: number }): boolean => seqs.push(seq) > 0;
    return [
      await readDirectly(api, "S", { seq: 1, batch: 9 }, take, true),
      seqs,
      nc.stats().outMsgs,
    ];
  } finally {
    await nc.close();
  }
}

test("an export waits beyond the timeout for a batch that the hub is working on", async (t) => {
  deepEqual(await read(t, BATCH), ["end", [7], 1]);
});

test("an export gives up a batch that the hub has passed over", async (t) => {
  deepEqual(await read(t, []), ["failed", [], 1]);
});
