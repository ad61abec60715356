/** The time that an MQTT client gets for its TLS handshake. */
import { equal, match } from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect as connectTls } from "node:tls";
import { CONNACK, connectPacket } from "../mqtt/client.ts";
import { dialPlain, logged, makeCertificate, start } from "../peers.ts";

const { certFile, keyFile } = makeCertificate();
const mqtt = (timeout?: number) => ({
  jetstream: true,
  mqtt: { port: -1, tls: { certFile, keyFile, timeout } },
});
const portOf = (url: string): number => Number(new URL(url).port);

test("a client may take longer than the 2 s of a NATS client", async (t) => {
  const { server } = await start(t, mqtt());
  const socket = connect(portOf(server.mqttUrl), "127.0.0.1");
  t.after(() => socket.destroy());
  await once(socket, "connect");
  await sleep(2100);
  const secure = connectTls({ socket, rejectUnauthorized: false });
  secure.write(connectPacket({ id: "slow" }), "latin1");
  const [answer] = (await once(secure, "data")) as [Buffer];
  equal(answer[0], CONNACK << 4);
  equal(answer[3], 0);
});

test("a configured timeout applies, and the log names its option", async (t) => {
  const { server, log } = await start(t, mqtt(20));
  const peer = dialPlain(t, portOf(server.mqttUrl));
  match(await logged(log, /reached/), /reached tls\.timeout: /);
  equal([...server.inner.engine.limits.reached][0]?.bound, "handshake_timeout");
  await peer.end();
});

test("/varz shows the default of 10 s, or the configured timeout", async (t) => {
  for (const [timeout, seconds] of [
    [undefined, 10],
    [500, 0.5],
  ]) {
    const { server } = await start(t, { ...mqtt(timeout), httpPort: -1 });
    const answer = await fetch(`${server.monitoringUrl}/varz`);
    const varz = (await answer.json()) as { mqtt: { tls_timeout: number } };
    equal(varz.mqtt.tls_timeout, seconds);
  }
});
