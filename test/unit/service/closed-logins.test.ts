/** A closed account admits nobody, but gives its users the error after which clients keep trying. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import type { TestContext } from "node:test";
import { connect } from "@nats-io/transport-node";
import type { JsonObject } from "../../../src/core/bytes/json.ts";
import { Connection } from "../../simulated/fuzz/signed/connection.ts";
import { ROLE, Signer, TENANT, USER } from "../../simulated/fuzz/signed/keys.ts";
import { natsServer, skipWithout } from "../../interop/servers.ts";
import { slowTest } from "../../support/slow.ts";
import { declarerFor, type HubKind, HubRig, seconds } from "./hub-rig.ts";

const [PLAIN, BEARERS] = [new Signer("account", "plain"), new Signer("account", "bearers")];
const DISMISSED = new Signer("user", "dismissed");
const UNLIMITED = { subs: -1, data: -1, payload: -1 };
const ONLY_OWN = { pub: { allow: ["own"] } };
const AT_LIMIT = "maximum account active connections exceeded";
const VIOLATION = "Authorization Violation";

const CLAIMS = {
  signing_keys: [
    PLAIN.id,
    { kind: "user_scope", key: ROLE.id, role: "r", template: ONLY_OWN },
    { kind: "user_scope", key: BEARERS.id, role: "b", template: { bearer_token: true } },
  ],
  default_permissions: ONLY_OWN,
  revocations: { [DISMISSED.id]: seconds() },
};

function userOf(key: Signer, rights: JsonObject = {}, user = USER): string {
  const nats = { ...rights, issuer_account: TENANT.id, type: "user", version: 2 };
  return key.jwt({ iat: 1_700_000_000, iss: key.id, sub: user.id, nats });
}

/** "admitted", or the server's error. */
async function outcome(rig: HubRig, credentials: object, user = USER): Promise<string> {
  const client = new Connection(rig.port);
  const isAdmitted = await client.login(credentials, user);
  client.close();
  return isAdmitted ? "admitted" : (client.errors[0] ?? "");
}

const outcomes = async (rig: HubRig) => ({
  plain: await outcome(rig, { jwt: userOf(PLAIN, UNLIMITED) }),
  scoped: await outcome(rig, { jwt: userOf(ROLE) }),
  bearer: await outcome(rig, { jwt: userOf(BEARERS), sig: "" }),
  beyondScope: await outcome(rig, { jwt: userOf(ROLE, { ...UNLIMITED, pub: { allow: [">"] } }) }),
  revoked: await outcome(rig, { jwt: userOf(PLAIN, UNLIMITED, DISMISSED) }, DISMISSED),
});

const validUsersGet = (text: string) => ({
  plain: text,
  scoped: text,
  bearer: text,
  beyondScope: VIOLATION,
  revoked: VIOLATION,
});

async function tenant(t: TestContext, kind: HubKind): Promise<HubRig> {
  const rig = await HubRig.start(t, kind);
  equal((await rig.push(TENANT, {}, CLAIMS)).status, 200);
  return rig;
}

for (const kind of ["Frond", "nats-server", "built-in"] satisfies HubKind[]) {
  const options = { skip: kind === "nats-server" && skipWithout(natsServer) };

  declarerFor(kind)(
    `${kind}: a suspension refuses valid users by its limit, and all others as before`,
    options,
    async (t) => {
      const rig = await tenant(t, kind);
      deepEqual(await outcomes(rig), validUsersGet("admitted"));
      equal((await rig.admin(TENANT, "suspend")).status, 200);
      deepEqual(await outcomes(rig), validUsersGet(AT_LIMIT));
      await rig.stopService();
      await rig.startService();
      await rig.published(2);
      deepEqual(await outcomes(rig), validUsersGet(AT_LIMIT));
      equal((await rig.admin(TENANT, "resume")).status, 200);
      deepEqual(await outcomes(rig), validUsersGet("admitted"));
    },
  );

  slowTest(`${kind}: an official client returns after a resume`, options, async (t) => {
    const rig = await tenant(t, kind);
    let logins = 0;
    const authenticator = (nonce = "") => {
      logins++;
      return { jwt: userOf(ROLE), nkey: "", sig: USER.sign(nonce) };
    };
    // The client waits for its timeout after each refusal by the limit.
    const retries = {
      maxReconnectAttempts: -1,
      reconnectTimeWait: 10,
      timeout: 1000,
      waitOnFirstConnect: true,
    };
    const client = await connect({ servers: `127.0.0.1:${rig.port}`, authenticator, ...retries });
    t.after(() => client.close());
    let received = 0;
    client.subscribe("own", { callback: () => void received++ });
    equal((await rig.admin(TENANT, "suspend")).status, 200);
    logins = 0;
    await rig.eventually("no retries", async () => logins > 3 || client.isClosed());
    equal(client.isClosed(), false);
    equal((await rig.admin(TENANT, "resume")).status, 200);
    await rig.eventually("no message", async () => (client.publish("own"), received > 0));
  });

  if (kind === "built-in") continue;

  // nats-server can combine the two for a login that overlaps with the change.
  slowTest(
    `${kind}: a closed account's claims with open limits give nobody more rights`,
    options,
    async (t) => {
      const rig = await tenant(t, kind);
      equal((await rig.admin(TENANT, "suspend")).status, 200);
      const [, payload = ""] = readFileSync(rig.hubFile(TENANT), "utf8").split(".");
      const { iat, nats } = JSON.parse(Buffer.from(payload, "base64url").toString());
      deepEqual([nats.limits.conn, nats.limits.leaf], [0, 0]);
      const opened = rig.operatorToken(TENANT, iat + 1, nats);
      await (await rig.system()).request("$SYS.REQ.CLAIMS.UPDATE", opened, { timeout: 60_000 });
      deepEqual(await outcomes(rig), validUsersGet("admitted"));
      for (const jwt of [userOf(ROLE), userOf(PLAIN, UNLIMITED)]) {
        const client = new Connection(rig.port);
        t.after(() => client.close());
        ok(await client.login({ jwt }, USER));
        await client.sync("PUB other 0\r\n\r\n");
        match(client.errors.join(), /Permissions Violation for Publish/);
      }
    },
  );
}

slowTest("an account whose file is damaged is closed without its signing keys", async (t) => {
  const rig = await tenant(t, "Frond");
  await rig.stopService();
  writeFileSync(rig.tokenFile(TENANT), "damaged");
  await rig.startService();
  equal((await rig.admin(TENANT, "suspend")).status, 200);
  deepEqual(await outcomes(rig), validUsersGet(VIOLATION));
});

slowTest("signing keys above the servers' max_payload do not prevent a suspension", async (t) => {
  const rig = await HubRig.start(t, "Frond", { maxPayload: 2000 });
  const client = await rig.open(TENANT);
  const keys = Array.from({ length: 40 }, (_, i) => new Signer("account", `key ${i}`).id);
  equal((await rig.push(TENANT, {}, { signing_keys: keys })).status, 502);
  equal((await rig.admin(TENANT, "suspend")).status, 200);
  await rig.closes(client);
  match(rig.lines.join("\n"), /max_payload of 2000; closing it without its signing keys/);
});

slowTest("invalid signing keys do not prevent a suspension at the built-in hub", async (t) => {
  const rig = await tenant(t, "built-in");
  await rig.plant(TENANT, (claims) => claims.replace(PLAIN.id, "invalid"));
  equal((await rig.admin(TENANT, "suspend")).status, 200);
  equal(await outcome(rig, { jwt: userOf(TENANT, UNLIMITED) }), AT_LIMIT);
});
