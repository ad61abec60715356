/** What the tests of further MQTT ports share: certificates, and clients over TCP and TLS. */
import { createHash } from "node:crypto";
import { connect, type Socket } from "node:net";
import type { TestContext } from "node:test";
import { connect as connectTls } from "node:tls";
import { reservePorts } from "../../../support/ports.ts";
import { type Certificate, issue, saved } from "../../transports/x509.ts";
import { Client, connectPacket, type Login } from "../mqtt/client.ts";
import { until } from "../peers.ts";

export const [FIRST, PLAIN, SECURE] = (await reservePorts(3)) as [number, number, number];
export const at = (port: number): string => `127.0.0.1:${port}`;

/** Self-signed. It serves as the port's certificate, as its authority and as a client's certificate. */
export const PROBE = issue({ subject: "/CN=probe", altNames: ["DNS:probe"] });
const files = saved(PROBE);
export const TLS = { ...files, caFile: files.certFile, timeout: 60_000 };

export const pinOf = ({ keys }: Certificate): string =>
  createHash("sha256")
    .update(keys.publicKey.export({ type: "spki", format: "der" }))
    .digest("hex");

/** `tls` is true for TLS without a client certificate. Only `SECURE` has TLS by default. */
export function dial(
  t: TestContext,
  port: number,
  tls: boolean | Certificate = port === SECURE,
): Client & { socket: Socket } {
  const host = "127.0.0.1";
  const own = typeof tls === "object" ? { cert: tls.cert, key: tls.key } : {};
  const socket =
    tls === false
      ? connect(port, host)
      : connectTls({ port, host, rejectUnauthorized: false, ...own });
  t.after(() => socket.destroy());
  const client = new Client();
  client.send = (text) => void socket.write(text, "latin1");
  client.drop = () => void socket.destroy();
  socket.on("data", (chunk: Buffer) => client.take(chunk));
  socket.on("error", () => {}).on("close", () => (client.isClosed = true));
  return Object.assign(client, { socket });
}

export async function isAdmitted(client: Client, login: Login = {}): Promise<boolean> {
  client.send(connectPacket(login));
  await until("a CONNACK or the end", () => client.received.length >= 4 || client.isClosed);
  return client.received[3] === "\0";
}

export async function isServed(client: Client): Promise<boolean> {
  await client.process("");
  return !client.isClosed;
}
