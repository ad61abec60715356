/** The service verifies an external hub with the machine's authorities, whatever the URL's scheme. */
import { rejects } from "node:assert/strict";
import { join } from "node:path";
import { connectToHub } from "../../../src/service/hub/hub-connection.ts";
import { initService } from "../../../src/service/index.ts";
import { readServiceFolder } from "../../../src/service/setup/folder.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { start } from "../server/peers.ts";
import { slowTest } from "../../support/slow.ts";
import { issue, saved } from "../transports/x509.ts";
import { crypto } from "./registry.ts";

slowTest("a hub that demands TLS needs a trusted certificate for its address", async (t) => {
  const folder = readServiceFolder((await initService(join(directory(), "ngs"))).dir, crypto);
  const authority = issue({ subject: "/CN=firm" });
  const { env } = process;
  t.after(() => void (process.env = env));
  process.env = { ...env, SSL_CERT_FILE: saved(authority).certFile, SSL_CERT_DIR: directory() };
  const hubWith = async (name: string, issuer = authority): Promise<string> => {
    const certificate = saved(issue({ subject: "/CN=hub", altNames: [name], issuer }));
    const { server } = await start(t, { tls: { ...certificate, timeout: 120_000 } });
    return new URL(server.clientUrl).host;
  };
  const connect = async (url: string) => (await connectToHub(folder, url)).close();

  const trusted = await hubWith("IP:127.0.0.1");
  await connect(`nats://${trusted}`);
  await connect(`tls://${trusted}`);
  await rejects(connect(`nats://${await hubWith("DNS:localhost")}`), /altnames/);
  const stranger = await hubWith("IP:127.0.0.1", issue({ subject: "/CN=other" }));
  await rejects(connect(`nats://${stranger}`), /unable to (verify|get)/);
  const plain = new URL((await start(t)).server.clientUrl).host;
  for (const scheme of ["tls", "tsl", "nats+tls"]) {
    await rejects(connect(`${scheme}://${plain}`), /tls/, scheme);
    await connect(`${scheme}://${trusted}`);
  }
  await rejects(connect(`nats://${plain}, TSL://${plain}`), /tls/);
  for (const url of [plain, `NATS://${plain}`, `tcp://${plain}`]) await connect(url);
});
