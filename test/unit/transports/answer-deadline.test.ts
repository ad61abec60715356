import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { test } from "node:test";
import { ResponseDeadline } from "../../../src/transports/node/http/response-deadline.ts";

test(
  "a peer that takes nothing misses the deadline, however much it sends",
  { timeout: 180_000 },
  async (t) => {
    const server = createServer();
    await once(server.listen(0, "127.0.0.1"), "listening");
    t.after(() => server.close());
    const peer = connect((server.address() as AddressInfo).port, "127.0.0.1").on("error", () => {});
    const [socket] = (await once(server, "connection")) as [Socket];
    const drip = setInterval(() => peer.write("\r\n"), 2);
    t.after(() => {
      clearInterval(drip);
      for (const one of [peer, socket]) one.destroy();
    });
    await new Promise<void>((missed) => {
      const deadline = new ResponseDeadline(socket, 50, missed);
      socket.on("error", () => {}).write(Buffer.alloc(32 << 20));
      socket.on("data", () => deadline.watch());
    });
  },
);
