/** The alert with which nats-server refuses a client certificate reaches the user on every transport. */
import { match } from "node:assert/strict";
import { test } from "node:test";
import { reservePorts } from "../support/ports.ts";
import { issue, saved } from "../unit/transports/x509.ts";
import {
  frondCli,
  frondServer,
  natsServer,
  runCli,
  ServerUnderTest,
  skipWithout,
} from "./servers.ts";

const identity = () => saved(issue({ subject: "/CN=hub", altNames: ["IP:127.0.0.1"] }));

test(
  "leaf links, routes, gateways and commands show a TLS alert",
  { skip: skipWithout(natsServer) },
  async (t) => {
    const [trusted, unknown] = [identity(), identity()];
    const [own, other] = [trusted, unknown].map(
      ({ certFile, keyFile }) =>
        `tls { cert_file: "${certFile}", key_file: "${keyFile}", ca_file: "${trusted.certFile}", verify: true, timeout: 120 }`,
    );
    const [client, leaf, websocket, route, gateway] = (await reservePorts(5)).map(
      (port) => `127.0.0.1:${port}`,
    );
    const common = "accounts { SYS {} }, system_account: SYS";
    await ServerUnderTest.start(
      t,
      natsServer,
      `${common}, listen: "${client}", ${own}
     leafnodes { listen: "${leaf}", ${own} }
     websocket { listen: "${websocket}", ${own} }
     cluster { name: hub, listen: "${route}", ${own} }
     gateway { name: hub, listen: "${gateway}", ${own} }`,
    );
    const any = 'listen: "127.0.0.1:-1"';
    const frond = await ServerUnderTest.start(
      t,
      frondServer,
      `${common}, ${any}
     leafnodes { remotes: [{ url: "tls://${leaf}", ${other} }, { url: "wss://${websocket}", ${other} }] }
     cluster { name: edge, ${any}, routes: ["nats://${route}"], ${other} }
     gateway { name: edge, ${any}, gateways: [{ name: hub, url: "nats://${gateway}" }], ${other} }`,
    );
    const alert = "remote error: tls: unknown certificate authority";
    for (const address of [leaf, websocket, route, gateway])
      await frond.said(new RegExp(`${address}.*${alert}`));
    const flags = [
      "--tlsca",
      trusted.certFile,
      "--tlscert",
      unknown.certFile,
      "--tlskey",
      unknown.keyFile,
    ];
    for (const url of [`tls://${client}`, `wss://${websocket}`])
      match(
        runCli(frondCli, frond.dir, "-s", url, "--timeout", "1m", ...flags, "pub", "t", "1").err,
        new RegExp(alert),
      );
  },
);
