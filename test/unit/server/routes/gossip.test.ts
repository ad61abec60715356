/** What a server does when a member speaks of another one. */
import { once } from "node:events";
import { createServer, type AddressInfo } from "node:net";
import { dialPlain, start, until, type Peer } from "../peers.ts";
import { slowTest } from "../../../support/slow.ts";

function join(peer: Peer, id: string, members: object): void {
  const own = { server_id: id, server_name: id, cluster: "C", port: 1, headers: true };
  const info = JSON.stringify({ ...own, route_pool_size: 3, lnoc: true, ...members });
  peer.send(
    `CONNECT {"name":"${id}","cluster":"C","headers":true,"lnoc":true}\r\nINFO ${info}\r\n`,
  );
}

slowTest(
  "a member whose system account came first is dialled for the other accounts",
  async (t) => {
    const cluster = { name: "C", host: "127.0.0.1", port: -1 };
    const { server } = await start(t, { host: "127.0.0.1", port: -1, cluster });
    const port = server.inner.listeners.port("routes") ?? 0;
    let isDialled = false;
    const listener = createServer((socket) => {
      isDialled = true;
      socket.destroy();
    }).listen(0, "127.0.0.1");
    t.after(() => listener.close());
    await once(listener, "listening");

    const [friend, newcomer] = [dialPlain(t, port), dialPlain(t, port)];
    join(newcomer, "NEW", { route_account: "$SYS" });
    await newcomer.until(/RS\+/);
    join(friend, "FRIEND", { route_pool_idx: 0 });
    await friend.until(/PING/);
    const ip = `nats-route://127.0.0.1:${(listener.address() as AddressInfo).port}/`;
    friend.send(
      `INFO ${JSON.stringify({ server_id: "NEW", server_name: "NEW", port: 1, ip })}\r\n`,
    );
    await until("a connection for the other accounts", () => isDialled);
  },
);
