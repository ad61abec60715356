/** The command line's transport starts TLS after the server's first INFO. */
import { equal } from "node:assert/strict";
import { test } from "node:test";
import { connectOverTcp } from "../../src/server/node/client-transport.ts";
import { start } from "../server/peers.ts";
import { infoLine, infoProxy } from "../support/info-proxy.ts";
import { PATIENT } from "../support/until.ts";
import { issue, saved } from "../transports/x509.ts";

test("a subscriber gets no message that arrived in clear text before TLS", async (t) => {
  const issuer = issue({ subject: "/CN=ca" });
  const certificate = issue({ subject: "/CN=hub", altNames: ["IP:127.0.0.1"], issuer });
  const { server } = await start(t, { tls: { ...saved(certificate), ...PATIENT } });
  const forge = (info: object) => `${infoLine(info)}MSG open 1 6\r\nforged\r\n`;
  const servers = await infoProxy(t, server.clientUrl, forge);
  const tls = { caFile: saved(issuer).certFile };
  const nc = await connectOverTcp(
    { servers, tls, reconnectTimeWait: 10, reconnectJitterTLS: 1 },
    {},
  );
  t.after(() => nc.close());
  const messages = nc.subscribe("open")[Symbol.asyncIterator]();
  const statuses = nc.status();
  await nc.reconnect();
  for await (const { type } of statuses) if (type === "reconnect") break;
  nc.publish("open", "real");
  equal((await messages.next()).value.string(), "real");
});
