/** The warm-up runs once per process, so each case starts a process of its own. */
import assert from "node:assert/strict";
import { connect } from "node:net";
import { slowTest } from "../../support/slow.ts";
import { ServerProcess, until } from "./server-process.ts";

for (const config of [
  "",
  "max_payload: 1",
  "max_connections: 1, max_subscriptions: 1",
  'mappings { "warm.up": "mapped" }',
  "accounts { A { users: [{ user: a, password: b }] } }, no_auth_user: a",
]) {
  slowTest(`the warm-up leaves no trace with "${config}"`, async (t) => {
    const server = ServerProcess.start(
      t,
      ["-a", "127.0.0.1", "-p", "-1", "-m", "-1", "-DV"],
      config,
    );
    const [, port] = await server.logged(/client connections on 127\.0\.0\.1:(\d+)/);
    const [, monitor] = await server.logged(/http monitor on (127\.0\.0\.1:\d+)/);
    await server.ready();
    const socket = connect(Number(port), "127.0.0.1").setEncoding("utf8");
    t.after(() => socket.destroy());
    let text = "";
    socket.on("data", (chunk: string) => (text += chunk)).on("error", () => {});
    socket.write('CONNECT {"verbose":false}\r\nSUB > 1\r\nPING\r\n');
    await until("the PONG", () => text.includes("PONG"));

    const varz = JSON.parse(await (await fetch(`http://${monitor}/varz`)).text());
    assert.deepEqual([varz.total_connections, varz.connections, varz.in_msgs], [1, 1, 0]);
    socket.write("PUB last 0\r\n\r\n");
    await until("the message", () => text.includes("MSG last"));
    await server.logged(/PUB last/);
    assert.doesNotMatch(text + server.text, /warm\.up|MSG mapped|\[(ERR|WRN)\] .*[Mm]aximum/);
  });
}
