/**
 * A hub's JetStream behind imports of a leaf: what a consumer delivers crosses the link under the reply subject of an
 * import, or through a stream import, and reaches the importing account under the subject that it was stored with.
 */
import { deepEqual } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { createInbox, type NatsConnection } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { frondServer, natsServer, type Program, ServerUnderTest, skipWithout } from "./servers.ts";

const HUB = `listen: "127.0.0.1:-1", server_name: hub
jetstream { store_dir: "./js", domain: d }
leafnodes { listen: "127.0.0.1:-1" }`;

const leafConfig = (port: number): string => `listen: "127.0.0.1:-1", server_name: leaf
leafnodes { remotes: [ { url: "nats-leaf://127.0.0.1:${port}", account: A } ] }
accounts {
  A {
    users: [ { user: a, password: p } ]
    exports: [ { service: "$JS.d.API.>", response_type: stream }, { stream: "push.>" }, { service: "$JS.ACK.>" } ]
  }
  B {
    users: [ { user: b, password: p } ]
    imports: [
      { service: { account: A, subject: "$JS.d.API.>" }, to: "JSA.>" }
      { stream: { account: A, subject: "push.>" } }
      { service: { account: A, subject: "$JS.ACK.>" } }
    ]
  }
}`;

interface Answer {
  readonly error?: { readonly description: string };
}

/** An API request that is made again until the link is up. */
async function api(client: NatsConnection, subject: string, body: unknown = ""): Promise<void> {
  const payload = body === "" ? "" : JSON.stringify(body);
  for (let attempt = 0; ; attempt++) {
    try {
      const answer = (await client.request(subject, payload, { timeout: 5000 })).json<Answer>();
      if (answer.error !== undefined) throw new Error(answer.error.description);
      return;
    } catch (error) {
      if (attempt === 100) throw error;
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  }
}

async function importer(t: TestContext, kind: Program): Promise<NatsConnection> {
  const hub = await ServerUnderTest.start(t, natsServer, HUB);
  const leaf = await ServerUnderTest.start(t, kind, leafConfig(await hub.leafPort()));
  const options = { user: "b", pass: "p", servers: `127.0.0.1:${await leaf.clientPort()}` };
  const client = await connect(options);
  t.after(() => client.close());
  const upstream = await connect({ servers: `127.0.0.1:${await hub.clientPort()}` });
  t.after(() => upstream.close());
  await api(client, "JSA.INFO");
  await api(client, "JSA.STREAM.CREATE.S", { name: "S", subjects: ["s.>"] });
  for (const text of ["1", "2", "3"])
    await upstream.request(`s.${text}`, text, { timeout: 180_000 });
  return client;
}

async function take(
  client: NatsConnection,
  subject: string,
  start: () => unknown,
): Promise<string[][]> {
  const subscription = client.subscribe(subject, { max: 3 });
  await client.flush();
  await start();
  const got: string[][] = [];
  for await (const message of subscription) {
    const { reply = "" } = message;
    got.push([message.subject, message.string(), reply.replace(/(\.\d+)+$/, "")]);
    message.respond("+ACK");
  }
  return got;
}

const STORED = ["1", "2", "3"].map((text) => [`s.${text}`, text, "$JS.ACK.S.C"]);

for (const kind of [natsServer, frondServer]) {
  test(
    `${kind.name}: a pull consumer's messages pass an import`,
    { skip: skipWithout(natsServer) },
    async (t) => {
      const client = await importer(t, kind);
      const config = { durable_name: "C", ack_policy: "explicit" };
      await api(client, "JSA.CONSUMER.DURABLE.CREATE.S.C", { stream_name: "S", config });
      const inbox = createInbox();
      const pull = (): void =>
        client.publish("JSA.CONSUMER.MSG.NEXT.S.C", `{"batch":3}`, { reply: inbox });
      deepEqual(await take(client, inbox, pull), STORED);
    },
  );

  test(
    `${kind.name}: a push consumer's messages pass a stream import`,
    { skip: skipWithout(natsServer) },
    async (t) => {
      const client = await importer(t, kind);
      const config = { durable_name: "C", ack_policy: "explicit", deliver_subject: "push.c" };
      const create = (): Promise<void> =>
        api(client, "JSA.CONSUMER.DURABLE.CREATE.S.C", { stream_name: "S", config });
      deepEqual(await take(client, "push.c", create), STORED);
    },
  );
}
