/** `/connz` shows which connections began with TLS. */
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { connect } from "@nats-io/transport-node";
import { issue, saved } from "../../transports/x509.ts";
import { start } from "../peers.ts";

const OWN = saved(issue({ subject: "/CN=hub", altNames: ["IP:127.0.0.1", "DNS:localhost"] }));

for (const handshakeFirst of [true, false])
  test(`/connz has tls_first only with handshake_first (${handshakeFirst})`, async (t) => {
    const tls = { ...OWN, handshakeFirst, timeout: 120_000 };
    const { server } = await start(t, { port: -1, httpPort: -1, tls });
    const client = await connect({
      servers: `127.0.0.1:${server.inner.clientPort}`,
      tls: { caFile: OWN.certFile, handshakeFirst },
    });
    t.after(() => client.close());
    const connz = JSON.parse(await (await fetch(`${server.monitoringUrl}/connz`)).text());
    const [{ tls_version: version, tls_first: isFirst }] = connz.connections;
    deepEqual([version, isFirst], ["1.3", handshakeFirst || undefined]);
  });
