/** A TLS client sends the server's name without a final dot, and sends no address as a name. */
import { deepEqual, rejects } from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, connect } from "node:net";
import { test } from "node:test";
import { connect as connectTls, createServer } from "node:tls";
import { buildClientTls, dialOptions } from "../../../src/transports/node/tls/tls-options.ts";
import { clientSocket } from "../../../src/transports/node/tls/tls.ts";
import { issue, saved } from "./x509.ts";

test("a name with a final dot is sent without it, and is still verified", async (t) => {
  const { certFile, keyFile } = saved(issue({ subject: "/CN=hub", altNames: ["DNS:hub.test"] }));
  const [cert, key] = [readFileSync(certFile), readFileSync(keyFile)];
  const names: unknown[] = [];
  const server = createServer({
    cert,
    key,
    SNICallback(name, done) {
      names.push(name);
      done(null);
    },
  }).on("secureConnection", (socket) => socket.on("error", () => {}).end());
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const dial = () => connect((server.address() as AddressInfo).port, "127.0.0.1");
  const ofLink = (host: string) =>
    clientSocket({ ...buildClientTls(null), insecure: true }, { socket: dial(), host }).resume();
  const ofCommand = (host: string) =>
    connectTls({ socket: dial(), host, ca: cert, ...dialOptions(host) }).resume();
  await once(ofLink("hub.test."), "secureConnect");
  await once(ofLink("127.0.0.1"), "secureConnect");
  await once(ofCommand("hub.test."), "secureConnect");
  await rejects(once(ofCommand("other.test."), "secureConnect"), /altnames/);
  deepEqual(names, ["hub.test", "hub.test", "other.test"]);
});
