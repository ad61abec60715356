/** A remote with a spool sends a PING with its CONNECT. Each kind of login must survive that. */
import { once } from "node:events";
import { type AddressInfo, connect as connectTcp, createServer } from "node:net";
import { test, type TestContext } from "node:test";
import { connect } from "@nats-io/transport-node";
import { PATIENT } from "../support/until.ts";
import { frondServer, natsServer, ServerUnderTest, skipWithout, until } from "./servers.ts";

const LISTEN = 'listen: "127.0.0.1:-1"';
const SPOOL = 'spool { subjects: "t.>", store: memory, no_interest: drop }';

/** An HTTP proxy that tunnels every request to one port. Returns its own port. */
async function startProxy(t: TestContext, port: number): Promise<number> {
  const proxy = createServer((near) => {
    near.on("error", () => {});
    near.once("data", () => {
      near.write("HTTP/1.1 200 OK\r\n\r\n");
      const far = connectTcp(port, "127.0.0.1").on("error", () => near.destroy());
      near.pipe(far).pipe(near);
    });
  });
  t.after(() => proxy.close());
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  return (proxy.address() as AddressInfo).port;
}

for (const kind of [natsServer, frondServer]) {
  test(`a spool logs in to ${kind.name} in each way`, { skip: skipWithout(kind) }, async (t) => {
    const hub = await ServerUnderTest.start(
      t,
      kind,
      `${LISTEN}\nauthorization { token: secret }\nwebsocket { ${LISTEN}, no_tls: true }
      leafnodes { ${LISTEN}, no_advertise: true, authorization { timeout: 60 } }`,
    );
    const port = await hub.leafPort();
    const webPort = Number((await hub.said(/Listening for websocket clients on .*:(\d+)/))[1]);
    const web = `url: "ws://secret@127.0.0.1:${webPort}"`;
    const remotes = {
      token: `url: "nats://secret@127.0.0.1:${port}"`,
      plain: `url: "nats://secret@127.0.0.1:${port}", compression: off`,
      websocket: `${web}, ws_compression: true`,
      proxy: `${web}, proxy { url: "http://127.0.0.1:${await startProxy(t, webPort)}" }`,
      refused: `url: "nats://edge:wrong@127.0.0.1:${port}", compression: off`,
    };
    const names = Object.keys(remotes);
    const accounts = names.map((name) => `${name} { users: [{ user: ${name}, password: p }] }`);
    const entries = Object.entries(remotes).map(
      ([name, remote]) => `{ account: ${name}, ${remote}, ${SPOOL} }`,
    );
    const office = await connect({ port: await hub.clientPort(), token: "secret", ...PATIENT });
    t.after(() => office.close());
    const got = new Set<string>();
    office.subscribe("t.>", { callback: (_, message) => void got.add(message.string()) });
    await office.flush();
    const leaf = await ServerUnderTest.start(
      t,
      frondServer,
      `${LISTEN}\naccounts { ${accounts.join("\n")} }\nleafnodes { remotes: [${entries.join("\n")}] }`,
    );
    for (const user of names) {
      const sensor = await connect({ port: await leaf.clientPort(), user, pass: "p", ...PATIENT });
      sensor.publish("t.a", user);
      await sensor.drain();
    }
    await leaf.said(/Authorization Violation/);
    await until(
      () => `a reading of each login, not only ${[...got].join(", ")}:\n${leaf.text}`,
      () => names.every((name) => got.has(name) === (name !== "refused")),
    );
  });
}
