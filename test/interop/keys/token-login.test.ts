/** A remote's `token` stays out of the hub's log, and `token_as_user` serves a hub that reads it as a user. */
import { doesNotMatch, equal } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { encodeAuthorizationResponse, encodeUser } from "@nats-io/jwt";
import { createAccount, createUser } from "@nats-io/nkeys";
import { connect, type Msg } from "@nats-io/transport-node";
import { type Server, startServer } from "../../../src/server/index.ts";
import { reservePorts } from "../../support/ports.ts";
import {
  frondServer,
  natsServer,
  natsServer210,
  oldNatsServer,
  type Program,
  ServerUnderTest,
  skipWithout,
  until,
} from "../servers.ts";

const LISTEN = 'listen: "127.0.0.1:-1"\nleafnodes { listen: "127.0.0.1:-1" }\n';
const OFFICE = { user: "office", pass: "p" };
const USERS = "users: [{ user: office, password: p }]";

async function startHub(
  t: TestContext,
  kind: Program,
  rules: string,
  login: object = OFFICE,
  more = "",
) {
  const config = `${LISTEN}authorization { timeout: 60, ${rules} }\n${more}`;
  const hub = await ServerUnderTest.start(t, kind, config);
  const office = await connect({ port: await hub.clientPort(), reconnect: false, ...login });
  t.after(() => office.close());
  office.subscribe("status", { callback: (_, message) => void message.respond("open") });
  const address = `127.0.0.1:${await hub.leafPort()}`;
  const refusals = (): number => hub.text.split("authentication error").length - 1;
  const join = async (remote: object): Promise<Server> => {
    const remotes = [{ url: `nats://${address}`, ...remote }];
    const leaf = await startServer({ log() {}, leafnodes: { reconnect: 20, remotes } });
    t.after(() => leaf.stop());
    return leaf;
  };
  return {
    office,
    address,
    refusals,
    async admits(remote: object): Promise<void> {
      const leaf = await join(remote);
      await leaf.ready({ links: true, timeout: 60_000 });
      await leaf.ready({ interest: "status", timeout: 60_000 });
      equal((await leaf.request("status", "", { timeout: 60_000 })).string(), "open");
      equal(leaf.remotes.list()[0]?.flaps, 0);
    },
    async refusesWithoutLogging(token: unknown, remote = {}): Promise<void> {
      const before = refusals();
      const leaf = await join({ token, ...remote });
      await until("two refusals", () => refusals() >= before + 2);
      const advice = kind === frondServer ? /refused|Violation/ : /NAME:@.* before the host/;
      await until("the error", () => advice.test(JSON.stringify(leaf.remotes.list()[0]?.health)));
      await leaf.stop();
      doesNotMatch(hub.text, /wrong-token/);
    },
  };
}

/** A hub whose callout admits the logins that have "right" in one field of their CONNECT. */
async function calloutHub(t: TestContext, kind: Program, field: string) {
  const issuer = createAccount();
  const callout = `auth_callout { issuer: ${issuer.getPublicKey()}, auth_users: [office] }`;
  const hub = await startHub(t, kind, `${USERS}, ${callout}`);
  const answer = async (message: Msg): Promise<void> => {
    const { nats } = JSON.parse(
      Buffer.from(message.string().split(".")[1] ?? "", "base64url").toString(),
    );
    const result =
      nats.connect_opts[field] === "right"
        ? { jwt: await encodeUser("ann", nats.user_nkey, issuer, {}, { aud: "$G" }) }
        : { error: "unknown" };
    message.respond(
      await encodeAuthorizationResponse(nats.user_nkey, nats.server_id.id, issuer, result, {}),
    );
  };
  hub.office.subscribe("$SYS.REQ.USER.AUTH", { callback: (_, message) => void answer(message) });
  await hub.office.flush();
  return hub;
}

for (const kind of [frondServer, natsServer, natsServer210, oldNatsServer]) {
  const options = { skip: skipWithout(kind) };
  const isCurrent = kind === frondServer || kind === natsServer;

  test(`${kind.name} with a token admits the right one and logs no other`, options, async (t) => {
    const hub = await startHub(t, kind, "token: right", { token: "right" });
    for (const token of ["right", () => "right"]) await hub.admits({ token });
    await hub.admits({ url: `nats://right@${hub.address}` });
    // Older hubs do not ask a leaf node for this token.
    if (!isCurrent) return;
    for (const token of ["wrong-token", () => "wrong-token"])
      await hub.refusesWithoutLogging(token);
  });

  test(
    `${kind.name} with users logs no token, and admits a name with a colon`,
    options,
    async (t) => {
      const accounts = "accounts { OWN { users: [{ user: right }] } }";
      const hub = await startHub(t, kind, "", { user: "right" }, accounts);
      await hub.admits({ url: `nats://right:@${hub.address}` });
      if (kind === frondServer) await hub.admits({ url: `nats://right@${hub.address}` });
      await hub.refusesWithoutLogging(() => "wrong-token");
      await hub.refusesWithoutLogging(undefined, { url: `nats://wrong-token@${hub.address}` });
    },
  );

  test(`${kind.name} with nkey users never refuses tokenAsUser: true`, options, async (t) => {
    const users = `{ user: right }, { user: "eyJa.b.c" }, { nkey: ${createUser().getPublicKey()} }`;
    const accounts = `accounts { OWN { users: [${users}] } }`;
    const hub = await startHub(t, kind, "", { user: "right" }, accounts);
    for (const token of ["right", () => "right", "eyJa.b.c"])
      await hub.admits({ token, tokenAsUser: true });
    equal(hub.refusals(), 0);
  });

  for (const field of kind === oldNatsServer ? [] : ["auth_token", "user"]) {
    test(
      `${kind.name} admits a token through a callout that reads ${field}`,
      options,
      async (t) => {
        const hub = await calloutHub(t, kind, field);
        const form = field === "user" ? { tokenAsUser: true } : {};
        await hub.admits({ token: () => "right", ...form });
        await hub.admits({ url: `nats://right@${hub.address}`, ...form });
        await hub.refusesWithoutLogging("wrong-token");
      },
    );
  }
}

for (const kind of [frondServer, natsServer]) {
  const options = { skip: skipWithout(kind) };

  test(`${kind.name} admits a token of 2,500 bytes over WebSocket`, options, async (t) => {
    const token = "t".repeat(2500);
    const [port] = await reservePorts(1);
    const websocket = `websocket { listen: "127.0.0.1:${port}", no_tls: true }`;
    const hub = await startHub(t, kind, `token: ${token}`, { token }, websocket);
    const url = `ws://127.0.0.1:${port}`;
    await hub.admits({ url, token });
    await hub.admits({ url, token: () => token });
  });
}
