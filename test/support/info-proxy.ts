/** A proxy that changes what a server sends before its TLS handshake. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { pipeline } from "node:stream";
import type { TestContext } from "node:test";

export const infoLine = (info: object): string => `INFO ${JSON.stringify(info)}\r\n`;

/** Resolves with the proxy's address. It sends the result of `change` in place of the first INFO. */
export async function infoProxy(
  t: TestContext,
  url: string,
  change: (info: object) => string,
): Promise<string> {
  const proxy = createServer((peer) => {
    const server = connect(Number(new URL(url).port), "127.0.0.1");
    pipeline(peer, server, () => {});
    let line = "";
    server.on("data", function read(chunk) {
      if (!(line += String(chunk)).endsWith("\n")) return;
      peer.write(change(JSON.parse(line.slice("INFO ".length))));
      pipeline(server.off("data", read), peer, () => {});
    });
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  t.after(() => proxy.close());
  return `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
}
