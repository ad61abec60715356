/** TLS on outbound gateway connections. */
import { match } from "node:assert/strict";
import { slowTest } from "../../../support/slow.ts";
import { logged, makeCertificate, start } from "../peers.ts";

slowTest("pinned_certs also applies to a remote with its own TLS block", async (t) => {
  const pair = makeCertificate();
  const tls = { ...pair, caFile: pair.certFile };
  const west = await start(t, { gateway: { name: "west", host: "127.0.0.1", port: -1, tls } });
  const url = `tls://localhost:${new URL(west.server.gatewayUrl).port}`;
  const east = await start(t, {
    gateway: {
      name: "east",
      host: "127.0.0.1",
      port: -1,
      tls: { ...tls, pinnedCerts: ["0".repeat(64)] },
      gateways: [{ name: "west", url, tls }],
    },
  });
  match(await logged(east.log, /handshake error|Creating outbound gateway/), /not pinned/);
});
