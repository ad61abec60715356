/** However a client leaves, `/connz` shows what it had subscribed to. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { test } from "node:test";
import { start, until } from "../peers.ts";

for (const how of ["end", "resetAndDestroy"] as const)
  test(`a client that left by ${how} is remembered with its subscriptions`, async (t) => {
    const { server } = await start(t, { http: "127.0.0.1:-1" });
    const socket = connect(server.inner.clientPort, "127.0.0.1").on("error", () => {});
    await once(socket, "data");
    socket.write('CONNECT {"verbose":false}\r\nSUB a 1\r\nSUB b 2\r\nPING\r\n');
    await once(socket, "data");
    socket[how]();
    await until("its end", () => server.inner.engine.counters.clients === 0);
    const answer = await fetch(new URL("/connz?state=closed&subs=1", server.monitoringUrl ?? ""));
    const { connections } = (await answer.json()) as {
      connections: { subscriptions_list?: string[] }[];
    };
    assert.deepEqual(connections[0]?.subscriptions_list?.toSorted(), ["a", "b"]);
  });
