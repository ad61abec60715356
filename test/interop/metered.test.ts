/** A Frond leaf with `urgent` and `linger` below an unmodified nats-server, over TLS. */
import { deepEqual, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { connect } from "@nats-io/transport-node";
import { startServer } from "../../src/server/index.ts";
import { FaultProxy } from "../../src/testing/index.ts";
import { makeCertificates } from "../unit/transports/certificates.ts";
import { natsServer, ServerUnderTest, skipWithout, until } from "./servers.ts";

const skip = skipWithout(natsServer);

test(
  "nats-server resumes a session with a client certificate, and reads a batch",
  { skip },
  async (t) => {
    const files = makeCertificates();
    const hub = await ServerUnderTest.start(
      t,
      natsServer,
      `listen: "127.0.0.1:-1"
     leafnodes { listen: "127.0.0.1:-1", no_advertise: true, tls { verify: true, timeout: 30
       cert_file: "${files.serverCert}", key_file: "${files.serverKey}", ca_file: "${files.ca}" } }`,
    );
    const proxy = await FaultProxy.start({ port: await hub.leafPort(), passGossip: true });
    t.after(() => proxy.close());
    const tls = {
      caFile: files.ca,
      certFile: files.clientCert,
      keyFile: files.clientKey,
      timeout: "30s",
    };
    const remote = {
      url: `tls://127.0.0.1:${proxy.port}`,
      tls,
      firstInfoTimeout: "30s",
      urgent: "alarm",
      linger: "1h",
    };
    const leaf = await startServer({
      httpPort: -1,
      leafnodes: { reconnect: 20, remotes: [remote] },
    });
    t.after(() => leaf.stop());
    const port = Number((await hub.said(/client connections on .*:(\d+)/))[1]);
    const [near, far] = [await leaf.connect(), await connect({ port })];
    t.after(() => Promise.all([near.close(), far.close()]));
    const arrivals: string[] = [];
    far.subscribe("*", { callback: (_, { subject }) => void arrivals.push(subject) });
    const reached = (holds: () => boolean) => until(() => String(holds), holds);
    const crosses = (): boolean => leaf.explain("alarm").links[0]?.out.crosses === true;
    await reached(crosses);
    proxy.cut();
    await reached(() => proxy.connections > 1 && crosses());
    match(await (await fetch(`${leaf.monitoringUrl}/linkz`)).text(), /"resumed": true/);

    const before = proxy.bytesUp;
    for (let i = 0; i < 200; i++) near.publish("data", `reading ${i}`.padEnd(90));
    near.publish("alarm");
    await reached(() => arrivals.length > 0);
    deepEqual(arrivals, ["alarm"]);
    await leaf.stop();
    await reached(() => arrivals.length === 201);
    ok(proxy.bytesUp - before < 200 * 10);
  },
);
