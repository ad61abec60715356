/** No HTTP port lets a stranger have thousands of requests parsed at once. */
import assert from "node:assert/strict";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { connect } from "node:net";
import { test } from "node:test";
import { start } from "../peers.ts";

for (const port of ["monitoringUrl", "websocketUrl"] as const)
  for (const headers of ["", "Host: x\r\n", "Host: x\r\nExpect: x\r\n"]) {
    test(`few of the requests with ${JSON.stringify(headers)} that flood the ${port} are parsed`, async (t) => {
      const websocket = { host: "127.0.0.1", port: -1, noTls: true };
      const { server } = await start(t, { http: "127.0.0.1:-1", websocket });
      let parsed = 0;
      const count = (): void => void parsed++;
      subscribe("http.server.request.start", count);
      t.after(() => unsubscribe("http.server.request.start", count));
      const socket = connect(Number(new URL(server[port] ?? "").port), "127.0.0.1");
      socket
        .on("error", () => {})
        .resume()
        .end(`GET / HTTP/1.1\r\n${headers}\r\n`.repeat(1000));
      await new Promise((resolve) => socket.once("close", resolve));
      assert.ok(parsed <= 65, `${parsed} requests`);
    });
  }
