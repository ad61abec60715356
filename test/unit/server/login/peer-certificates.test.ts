/** `verify_and_map` of routes and gateways matches the same subject names as that of clients. */
import { equal } from "node:assert/strict";
import { test } from "node:test";
import { issue, saved } from "../../transports/x509.ts";
import { start, until } from "../peers.ts";

const FILES = saved(
  issue({ subject: "/CN=member/C=DE/O=Works/L=Passau", altNames: ["IP:127.0.0.1"] }),
);
const TLS = { ...FILES, caFile: FILES.certFile, timeout: 60_000 };
const CLUSTER = { name: "C", host: "127.0.0.1", port: -1, poolSize: -1 };

for (const [user, isAdmitted] of [
  ["CN=member,O=Works,L=Passau,C=DE", true],
  ["CN=other,O=Works,L=Passau,C=DE", false],
] as const)
  test(`a cluster whose user is ${user} ${isAdmitted ? "admits" : "refuses"} the member`, async (t) => {
    const tls = { ...TLS, verifyAndMap: true };
    const { server, log } = await start(t, {
      cluster: { ...CLUSTER, tls, authorization: { user } },
    });
    const member = await start(t, { cluster: { ...CLUSTER, tls: TLS, routes: [server.routeUrl] } });
    const isJoined = (): boolean => server.inner.engine.cluster.members.size > 0;
    await until(
      "the verdict",
      () => isJoined() || log.some((line) => line.includes("authentication error")),
    );
    equal(isJoined(), isAdmitted, member.log.join("\n"));
  });
