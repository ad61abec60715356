/**
 * With any way to log in configured, a stranger gets in only through an option that explicitly allows
 * it. The rule below reads only the generated choices, and never the server's admission table.
 */
import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { Server, StartOptions } from "../../../../src/server/index.ts";
import { Key } from "../../auth/fixtures.ts";
import { Operator } from "../operators.ts";
import { dialPlain, type Peer, start, until } from "../peers.ts";
import {
  ALL_WAYS,
  isConnected,
  type Site,
  startSite,
  type Way,
  withListeners,
} from "./admission-site.ts";
import { at, dial, isAdmitted, PLAIN, SECURE } from "./further-ports.ts";
import { seedsOf } from "../../../support/seeds.ts";

const ANN = { user: "ann", password: "pw" };
const ISSUER = new Key("account").public;
const callout = (more: object = {}) => ({
  timeout: 50_000,
  authCallout: { issuer: ISSUER, authUsers: ["service"], ...more },
});

type Entrance = Way | "library" | "silent";
const ENTRANCES: Entrance[] = [...ALL_WAYS, "library", "silent"];
const LEAVES: Entrance[] = ["leaf", "wsLeaf", "attachedLeaf"];
const WEBSOCKET: Entrance[] = ["ws", "attached"];
const MQTT: Entrance[] = ["mqtt", "wsMqtt"];

interface Choice {
  readonly options: StartOptions;
  /** The entrances for which this choice configures a way to log in. */
  readonly guards?: Entrance[];
  /** The entrances at which it explicitly allows strangers. */
  readonly allows?: Entrance[];
}

const everywhere = (options: StartOptions): Choice => ({ options, guards: ENTRANCES });

const LOGINS: Record<string, Choice> = {
  none: { options: {} },
  token: everywhere({ authorization: { token: "t" } }),
  user: everywhere({ authorization: ANN }),
  users: everywhere({ authorization: { users: [ANN] } }),
  nkey: everywhere({ authorization: { users: [{ nkey: new Key("user").public }] } }),
  operator: everywhere({ ...new Operator().options(), mqtt: null }),
  callout: everywhere({ authorization: callout() }),
  "callout, empty list": everywhere({ authorization: { ...callout(), users: [] } }),
  "callout, a user": everywhere({ authorization: { ...callout(), users: [ANN] } }),
  "callout, a password alone": everywhere({ authorization: { ...callout(), password: "pw" } }),
  "callout for one account": everywhere({
    accounts: { A: {} },
    authorization: callout({ allowedAccounts: ["A"] }),
  }),
};

const EXTRAS: Record<string, Choice>[] = [
  {
    "empty accounts": everywhere({ accounts: { A: { users: [] }, B: {} } }),
    "an empty system account": { options: { accounts: { S: {} }, systemAccount: "S" } },
    "an account's user": everywhere({ accounts: { A: { users: [{ ...ANN, user: "al" }] } } }),
    "a guest": {
      options: {
        accounts: { A: { jetstream: true, users: [{ user: "guest" }] } },
        noAuthUser: "guest",
      },
      guards: ENTRANCES,
      allows: ENTRANCES,
    },
  },
  {
    "a leaf user": { options: { leafnodes: { authorization: ANN } }, guards: LEAVES },
    "leaves in the system account": {
      options: {
        accounts: { S: {} },
        systemAccount: "S",
        leafnodes: { authorization: { account: "S" } },
      },
    },
    "no leaf users": { options: { leafnodes: { authorization: { users: [] } } } },
  },
  {
    "a WebSocket token": {
      options: { websocket: { authorization: { token: "t" } } },
      guards: WEBSOCKET,
    },
  },
  { "an MQTT user": { options: { mqtt: { authorization: ANN } }, guards: MQTT } },
  { "a hook": everywhere({ authenticate: () => false }) },
];

/** Every login with each single extra, and with a random extra of each group. */
function* generate(): Generator<[name: string, choices: Choice[]]> {
  for (const [login, choice] of Object.entries(LOGINS)) {
    const sets = [[], ...EXTRAS.flatMap((group) => Object.entries(group).map((one) => [one]))];
    for (const seed of seedsOf(2)) {
      let state = seed * 7919 + login.length * 104_729;
      const draw = (size: number): number => (state = (state * 48_271) % 0x7f_ff_ff_ff) % size;
      sets.push(
        EXTRAS.map(Object.entries).flatMap((group) =>
          group.slice(draw(group.length + 1)).slice(0, 1),
        ),
      );
    }
    for (const extras of sets)
      yield [
        [login, ...extras.map(([name]) => name)].join(" + "),
        [choice, ...extras.map(([, one]) => one)],
      ];
  }
}

function merged(choices: Choice[]): StartOptions {
  return choices.reduce((all, { options }) => ({ ...all, ...options }), {});
}

/** The entrances that the rule closes. A later choice replaces the blocks of an earlier one. */
function closed(choices: Choice[]): Entrance[] {
  const options = merged(choices);
  const kept = choices.filter((one) =>
    Object.entries(one.options).some(([key, value]) => Reflect.get(options, key) === value),
  );
  const allowed = choices.flatMap(({ allows }) => allows ?? []);
  // A system account alone leaves `$G` to the program's own clients, even beside a hook.
  if (options.systemAccount && !options.authorization && !options.operator) allowed.push("library");
  return ENTRANCES.filter(
    (way) =>
      kept.some(({ guards }) => guards?.includes(way)) &&
      !allowed.includes(way) &&
      !(options.mqtt === null && MQTT.includes(way)),
  );
}

/** Answers every callout request with a refusal, and counts them. */
function refuseAll(server: Server): () => number {
  let count = 0;
  server.subscribe("$SYS.REQ.USER.AUTH", (message) => {
    count++;
    message.respond("");
  });
  return () => count;
}

async function getsIn(t: TestContext, site: Site, way: Entrance): Promise<boolean> {
  if (way === "library")
    return site.server.connect({ reconnect: false }).then(
      (nc) => nc.close().then(() => true),
      () => false,
    );
  if (way === "silent") return isConnected(dialPlain(t, site.server.inner.clientPort));
  return (await site.logIn(way)).account !== "refused";
}

async function admitted(t: TestContext, site: Site, ways: Entrance[]): Promise<Entrance[]> {
  const found: Entrance[] = [];
  for (const way of ways) if (await getsIn(t, site, way)) found.push(way);
  return found;
}

/** The first has no option for strangers. The second has `allow_anonymous`. */
const [CLOSED_PORT, OPEN_PORT] = [PLAIN, SECURE];
const OPEN_ENTRY = { listen: at(OPEN_PORT), allowAnonymous: true };

const withEntries = (options: StartOptions, ...listeners: object[]): StartOptions =>
  options.mqtt === null ? options : { ...options, mqtt: { ...options.mqtt, listeners } };

/** Tries no login, and the name of the `no_auth_user`. */
async function opensTo(t: TestContext, port: number): Promise<boolean> {
  for (const login of [{}, { user: "guest", password: "" }])
    if (await isAdmitted(dial(t, port, false), login)) return true;
  return false;
}

/** Null if the configuration is invalid. */
function startIfValid(t: TestContext, options: StartOptions): Promise<Site | null> {
  return startSite(t, options).catch((error: unknown) => {
    if (/^(?:CONFIG|BAD_OPTIONS)$/.test((error as { code: string }).code)) return null;
    throw error;
  });
}

test("the probes get in at every entrance of a server without a login", async (t) => {
  const site = await startSite(t, withEntries({}, OPEN_ENTRY));
  deepEqual(await admitted(t, site, ENTRANCES), ENTRANCES);
  equal(await opensTo(t, OPEN_PORT), true);
});

test("no generated configuration admits a stranger where it has a login", async (t) => {
  let [checked, further] = [0, 0];
  for (const [name, choices] of generate()) {
    const options = merged(choices);
    const ways = closed(choices);
    // A further port refuses strangers in every configuration that is valid with it.
    const both = await startIfValid(
      t,
      withEntries(options, { listen: at(CLOSED_PORT) }, OPEN_ENTRY),
    );
    const site = both ?? (await startIfValid(t, withEntries(options, OPEN_ENTRY)));
    if (site === null) continue;
    if (options.authorization?.authCallout) refuseAll(site.server);
    deepEqual([name, await admitted(t, site, ways)], [name, []]);
    if (ways.includes("mqtt")) equal(await opensTo(t, OPEN_PORT), false, name);
    if (both !== null && options.mqtt !== null) {
      equal(await opensTo(t, CLOSED_PORT), false, name);
      further++;
    }
    await site.server.stop();
    if (ways.length > 0) checked++;
  }
  ok(checked >= 70, `only ${checked} configurations were valid`);
  ok(further >= 60, `only ${further} configurations were valid with a further port`);
});

for (const [name, choice] of Object.entries(LOGINS)) {
  if (name === "none" || name === "operator") continue;
  // A reload cannot add a callout, so those servers start with it and lose their last user.
  const authCallout = choice.options.authorization?.authCallout;
  const before = authCallout
    ? { ...choice.options, authorization: { ...callout(), authCallout, users: [ANN] } }
    : {};

  test(`a reload to "${name}" leaves no stranger inside, and admits no new one`, async (t) => {
    const site = await startSite(t, withEntries(before, OPEN_ENTRY));
    const requests = refuseAll(site.server);
    const peers: Peer[] = [];
    for (const way of ALL_WAYS) peers.push((await site.logIn(way)).peer);
    const sensor = dial(t, OPEN_PORT, false);
    await isAdmitted(sensor);
    await site.server.reload(withListeners(withEntries(choice.options, OPEN_ENTRY)));
    await until("the sensor's connection to close", () => sensor.isClosed);
    equal(await opensTo(t, OPEN_PORT), false);
    await until("the strangers' connections to close", () => peers.every((peer) => peer.closed));
    const asked = requests();
    deepEqual(await admitted(t, site, ENTRANCES), []);
    // A client that sends no CONNECT is refused without a request.
    equal(requests() - asked, authCallout ? ENTRANCES.length - 1 : 0);
  });
}

test("with a hook and a callout but no users, the hook's users do not wait for the service", async (t) => {
  const site = await startSite(t, {
    authorization: callout(),
    authenticate: ({ token }) => token === "t",
  });
  const requests = refuseAll(site.server);
  deepEqual([(await site.logIn("client", { auth_token: "t" })).account, requests()], ["$G", 0]);
  deepEqual([(await site.logIn("client")).account, requests()], ["refused", 1]);
});

test("a callout without users announces that a login is required", async (t) => {
  const { server } = await start(t, { authorization: callout() });
  const peer = dialPlain(t, server.inner.clientPort);
  await peer.until(/INFO.*\r\n/);
  equal(peer.info["auth_required"], true);
});

const HOOK = { authenticate: () => false };

test("a reload that keeps the hook does not warn about empty accounts", async (t) => {
  const { server, log } = await start(t, HOOK);
  await server.reload({ accounts: { A: { users: [] } } });
  deepEqual(
    log.filter((line) => /^warn.*users/.test(line)),
    [],
  );
});

test("a program's unset login is refused at the start and in an update, unless a hook decides", async (t) => {
  const unset: StartOptions = { authorization: { token: undefined } };
  const refusal = { code: "CONFIG", message: /^authorization(\.token)?: token is unset or empty/ };
  await rejects(start(t, unset), refusal);
  await start(t, { ...unset, ...HOOK });
  const { server } = await start(t, { authorization: { token: "t" } });
  await rejects(server.update({ authorization: { token: "" } }), refusal);
  await rejects(server.connect({ reconnect: false }), /Authorization Violation/i);
  throws(() => server.remotes.add({ url: "nats://127.0.0.1:1", denyExports: "a/#" }), /a\.>/);
});
