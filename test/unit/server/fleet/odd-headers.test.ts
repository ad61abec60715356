/** The headers that one device publishes cannot hide the statuses or results of others. */
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { FleetManager } from "../../../../src/office/manager/index.ts";
import { PATIENT } from "../../../support/until.ts";
import { dialPlain, start } from "../peers.ts";

const DONE = "NATS/1.0\r\nFrond-State: done\r\n\r\n";
const HEADERS = [
  "NATS/1.0\r\na b: c\r\n\r\n",
  "NATS/1.0 503\r\n\r\n",
  "NATS/1.0 404\r\na: unended",
];

test("the office reads all devices after one has sent malformed headers or a status line", async (t) => {
  const { server } = await start(t, { jetstream: true });
  const manager = new FleetManager(await server.connect({ reconnect: false }), PATIENT);
  await manager.init();
  await manager.add(["a", "b"]);
  const devices = dialPlain(t, server.inner.clientPort);
  devices.send('CONNECT {"verbose":false,"headers":true}\r\nSUB ack 1\r\n');
  const store = async (subject: string, header: string, body: string): Promise<void> => {
    devices.received = "";
    devices.send(
      `HPUB ${subject} ack ${header.length} ${(header + body).length}\r\n${header}${body}\r\n`,
    );
    await devices.until(/"seq":[1-9]/);
  };
  await store("fleet.status.b", DONE, '{"version":1,"uptime":7,"store":{}}');
  for (const header of HEADERS)
    for (const body of ["x", ""]) {
      const { id } = await manager.request("*", "run");
      await store("fleet.status.a", header, body);
      await store(`fleet.result.a.${id}`, header, body);
      await store(`fleet.result.b.${id}`, DONE, "ok");
      const {
        gaps,
        devices: [a, b],
      } = await manager.list();
      deepEqual([gaps, a?.fault, b?.uptime], [[], "Its status cannot be read", 7]);
      deepEqual(
        (await manager.results(id)).map(({ answer }) => answer),
        [null, "ok"],
      );
    }
});
