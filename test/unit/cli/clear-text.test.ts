/** A command that asks for TLS neither sends nor accepts anything in clear text. */
import { deepEqual, equal } from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { pipeline } from "node:stream";
import { test } from "node:test";
import { connectOverTcp } from "../../../src/platform/clients/client-transport.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { start } from "../server/peers.ts";
import { infoLine, infoProxy } from "../../support/info-proxy.ts";
import { reservePorts } from "../../support/ports.ts";
import { slowTest } from "../../support/slow.ts";
import { PATIENT } from "../../support/until.ts";
import { issue, saved } from "../transports/x509.ts";
import { Desk } from "./frond-helpers.ts";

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

test("a client ignores the addresses in an INFO that precedes TLS", async (t) => {
  const issuer = issue({ subject: "/CN=ca" });
  const certificate = issue({ subject: "/CN=hub", altNames: ["IP:127.0.0.1"], issuer });
  const { server } = await start(t, { tls: { ...saved(certificate), ...PATIENT } });
  const forge = (info: object) => infoLine({ ...info, connect_urls: ["127.0.0.1:1"] });
  const servers = await infoProxy(t, server.clientUrl, forge);
  const nc = await connectOverTcp({ servers, tls: { caFile: saved(issuer).certFile } }, {});
  t.after(() => nc.close());
  deepEqual([nc.info?.tls_required, nc.info?.connect_urls], [true, undefined]);
});

slowTest("a secure URL or a TLS flag holds for every connection of a command", async (t) => {
  const issuer = issue({ subject: "/CN=ca" });
  const ca = saved(issuer).certFile;
  const tls = {
    ...saved(issue({ subject: "/CN=hub", altNames: ["IP:127.0.0.1"], issuer })),
    ...PATIENT,
  };
  const ports = await reservePorts(5);
  const [hub = "", wss = "", plain = "", ws = "", down = ""] = ports.map(
    (port) => `127.0.0.1:${port}`,
  );
  await start(t, {
    port: ports[0],
    tls,
    websocket: { listen: wss, tls },
    jetstream: { storeDir: directory() },
  });
  let logins = 0;
  const authenticate = () => ++logins > 0;
  await start(t, { port: ports[2], websocket: { listen: ws, noTls: true }, authenticate });
  const desk = new Desk(t);
  for (const [words, code, clearLogins] of [
    [`tls://${hub} fleet init`, 0, 0],
    [`tls://${hub},${plain} fleet`, 0, 0],
    [`${hub},${plain} fleet`, 0, 0],
    [`tls://${hub},${plain} rtt`, 1, 0],
    [`tls://${hub} latency --server-b ${plain}`, 1, 0],
    [`${plain} latency --server-b tls://${hub}`, 1, 0],
    [`${hub},ws://${ws} fleet`, 0, 0],
    [`ssl://${plain} pub a b`, 1, 0],
    [`tsl://${plain} pub a b`, 1, 0],
    [`ws://${ws},wws://${down} pub a b`, 1, 0],
    [`tsl://${hub} pub a b`, 0, 0],
    [`${plain} --tlscert CA pub a b`, 1, 0],
    [`${plain} --tlskey CA pub a b`, 1, 0],
    [`wss://${down},${ws} pub a b`, 1, 0],
    [`ws://${ws},wss://${down} pub a b`, 1, 0],
    [`ws://${ws} --tlsca CA pub a b`, 1, 0],
    [`wss://${down},${wss} pub a b`, 0, 0],
    [`ws://${wss} --tlsca CA pub a b`, 0, 0],
    [`ws://${ws} pub a b`, 0, 1],
    [`tcp://${plain} pub a b`, 0, 2],
  ] as const) {
    const args = `--user a --password b -s ${words}`
      .split(" ")
      .map((word) => (word === "CA" ? ca : word));
    const run = await desk.run(args, { SSL_CERT_FILE: ca });
    deepEqual([run.code, logins], [code, clearLogins], `${words}: ${run.err}`);
  }
});

slowTest(
  "latency measures from an open local port to a TLS hub, which alone gets the login",
  async (t) => {
    const issuer = issue({ subject: "/CN=ca" });
    const certificate = issue({ subject: "/CN=hub", altNames: ["IP:127.0.0.1"], issuer });
    const { server: hub } = await start(t, {
      tls: { ...saved(certificate), ...PATIENT },
      leafnodes: { host: "127.0.0.1", port: -1 },
    });
    const { server: leaf } = await start(t, {
      leafnodes: { remotes: [{ url: hub.leafUrl ?? "" }] },
    });
    let clearText = "";
    const tap = createServer((socket) => {
      socket.on("data", (piece) => (clearText += piece.toString()));
      pipeline(
        socket,
        connect(Number(new URL(leaf.clientUrl).port), "127.0.0.1"),
        socket,
        () => {},
      );
    });
    await once(tap.listen(0, "127.0.0.1"), "listening");
    t.after(() => tap.close());
    const local = `127.0.0.1:${(tap.address() as AddressInfo).port}`;
    const secure = `tls://${new URL(hub.clientUrl).host}`;
    const desk = new Desk(t);
    for (const words of [
      `-s ${local} --server-b ${secure}`,
      `-s ${secure} --server-b ${local}`,
      `-s ${local} --server-b ${secure} --user a --password secret`,
      `-s ${local} --server-b ${secure.replace("//", "//a:secret@")}`,
    ]) {
      const args = `latency --duration 10ms --timeout 1m ${words}`.split(" ");
      const run = await desk.run(args, { SSL_CERT_FILE: saved(issuer).certFile });
      equal(run.code, 0, `${words}: ${run.err}`);
    }
    deepEqual([clearText.includes("CONNECT"), clearText.includes("secret")], [true, false]);
  },
);
