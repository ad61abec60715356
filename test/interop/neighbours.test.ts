/** The table under "A stolen device login" in docs/server/security.md, for each kind of hub. */
import { deepEqual, match } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { FLEET_CONFINE } from "../../src/config/frond-settings.ts";
import { devicePermissions } from "../../src/fleet/contract/names.ts";
import { FleetManager } from "../../src/office/manager/index.ts";
import { dialPlain } from "../unit/server/peers.ts";
import { Office } from "./fleet-office/office.ts";
import {
  frondServer,
  natsServer,
  type Program,
  ServerUnderTest,
  skipWithout,
  until,
} from "./servers.ts";

/** A hub acts on its own answers in the background, and no event shows that it has ignored one. */
const SETTLE_TIME = 300;

async function startHub(t: TestContext, kind: Program, confine: string) {
  const users = ["a", "b"].map((user) => ({
    user,
    password: "p",
    permissions: devicePermissions(user),
  }));
  const hub = await ServerUnderTest.start(
    t,
    kind,
    `listen: "127.0.0.1:-1", jetstream { store_dir: js, domain: hub }, server_metadata { "frond.confine": "${confine}" }
    leafnodes { listen: "127.0.0.1:-1", compression: off, isolate: true }
    accounts { A { jetstream: enabled, users: ${JSON.stringify([...users, { user: "u0", password: "p" }])} } }`,
  );
  const office = await Office.open(t, `127.0.0.1:${await hub.clientPort()}`, 0, {
    resultsMaxBytes: 100_000,
  });
  const { api } = office.fleet;
  await api.call("STREAM.CREATE.READINGS", {
    name: "READINGS",
    subjects: ["telemetry.>"],
    max_bytes: 8e6,
    allow_direct: true,
  });
  // A consumer answers only the acknowledgement of a message that it has sent.
  await office.publish("commands.a.first");
  await office.receive("a");
  const link = async (user: string, name = user) => {
    const peer = dialPlain(t, await hub.leafPort());
    peer.send(
      `CONNECT ${JSON.stringify({ user, pass: "p", name, remote_account: "$G", headers: true })}\r\nPING\r\n`,
    );
    await peer.until(/PONG\r\n/);
    return peer;
  };
  /** Sends each line over a new leaf link of the device `a`, because a hub may close the link. */
  const send = async (...lines: string[]): Promise<void> => {
    for (const line of lines) {
      const peer = await link("a");
      peer.received = "";
      peer.send(`${line}\r\nPING\r\n`);
      await until("the PONG", () => peer.closed || peer.received.includes("PONG\r\n"));
    }
    await sleep(SETTLE_TIME);
  };
  const has = async (stream: string, subject: string): Promise<boolean> =>
    new Map(await api.subjects(stream)).has(subject);
  const problems = async (): Promise<string> =>
    (await new FleetManager(office.nc, { timeout: 60_000 }).list()).problems
      .map(({ text }) => text)
      .join("\n");
  return { office, api, link, send, has, problems };
}

type Hub = Awaited<ReturnType<typeof startHub>>;

/** A stream answers with JSON, and a consumer with an empty message. */
const withReply = (reply: string): string[] =>
  ["telemetry.a.x", "$JS.ACK.FLEET_COMMANDS.a.1.1.1.1.0"].map(
    (subject) => `LMSG ${subject} ${reply} 0\r\n`,
  );

/** What a push consumer on a device sends for a message that it has stored under `stored`. */
const delivery = (to: string, stored: string): string =>
  `LMSG ${to} $JS.ACK.OWN.copy.1.1.1.1.0@${stored} 0\r\n`;

/** Each row has the result below a confining Frond, a plain Frond and nats-server, and its trial. */
const ROWS: Readonly<Record<string, [boolean, boolean, boolean, (hub: Hub) => Promise<boolean>]>> =
  {
    "publish in its name": [
      false,
      false,
      false,
      async ({ send, has }) => {
        await send("LMSG fleet.result.b.1 0\r\n");
        return has("FLEET_RESULTS", "fleet.result.b.1");
      },
    ],
    "show subscribers a consumer's delivery in its name": [
      false,
      true,
      true,
      async ({ office, send }) => {
        const seen: string[] = [];
        office.nc.subscribe("telemetry.>", {
          max: 1,
          callback: (_, m) => void seen.push(m.subject),
        });
        await office.nc.flush();
        await send(delivery("telemetry.a.copy", "telemetry.b.shown"));
        return (await until("the delivery", () => seen[0] ?? null)) === "telemetry.b.shown";
      },
    ],
    "store a consumer's delivery in its name": [
      false,
      false,
      true,
      async ({ send, has }) => {
        await send(
          delivery("telemetry.a.copy", "telemetry.b.stored"),
          delivery("fleet.result.a.copy", "fleet.result.b.stored"),
        );
        const isStored = await has("READINGS", "telemetry.b.stored");
        deepEqual(await has("FLEET_RESULTS", "fleet.result.b.stored"), isStored);
        return isStored;
      },
    ],
    "replace its reading and status": [
      false,
      false,
      true,
      async ({ send, has }) => {
        await send(...["telemetry.b.level", "fleet.status.b"].flatMap(withReply));
        const isReplaced = await has("READINGS", "telemetry.b.level");
        deepEqual(await has("FLEET_STATUS", "fleet.status.b"), isReplaced);
        return isReplaced;
      },
    ],
    "acknowledge its command": [
      false,
      true,
      false,
      async ({ office, send }) => {
        await office.publish("commands.b.valve");
        await send(...withReply((await office.receive("b")).reply ?? ""));
        return (await office.consumer("b")).num_ack_pending === 0;
      },
    ],
    "purge or delete a stream": [
      false,
      false,
      false,
      async ({ office, api, send }) => {
        await api.call("STREAM.CREATE.KEPT", { name: "KEPT" });
        await office.publish("KEPT");
        const calls = ["$JS.API", "$JS.hub.API"].flatMap((prefix) =>
          ["PURGE", "DELETE"].map((verb) => `${prefix}.STREAM.${verb}.KEPT`),
        );
        await send(...calls.flatMap(withReply));
        return (await api.stream("KEPT"))?.state.messages !== 1;
      },
    ],
    "make a backend purge a stream with its empty answer": [
      false,
      false,
      true,
      async ({ office, api, send, has }) => {
        await api.call("STREAM.CREATE.OTHER", { name: "OTHER" });
        office.nc.subscribe("telemetry.a.ask", { callback: (_, m) => void m.respond() });
        await office.publish("OTHER");
        await send("LMSG telemetry.a.ask $JS.API.STREAM.PURGE.OTHER 0\r\n");
        return !(await has("OTHER", "OTHER"));
      },
    ],
    "close its link": [
      false,
      true,
      true,
      async ({ link }) => {
        const victim = await link("b");
        await link("a", "b");
        await sleep(SETTLE_TIME);
        return victim.closed;
      },
    ],
    "use up its message ID": [
      false,
      true,
      true,
      async ({ office, has }) => {
        for (const name of "ab")
          await office.publish(`telemetry.${name}.id`, "", { "Nats-Msg-Id": "1" });
        return !(await has("READINGS", "telemetry.b.id"));
      },
    ],
    "evict its readings": [
      false,
      true,
      true,
      async ({ office, has, problems }) => {
        await office.publish("telemetry.b.old");
        for (let n = 0; n < 60; n++)
          await office.publish("telemetry.a.camera", "x".repeat(200_000));
        match(
          await problems(),
          /^a has .*% of the data in READINGS, mostly on telemetry\.a\.camera/m,
        );
        return !(await has("READINGS", "telemetry.b.old"));
      },
    ],
    "block its results": [
      false,
      true,
      true,
      async ({ office }) => {
        const store = (name: string, n: number) =>
          office.answer(name, `${n}`, "x".repeat(2000)).catch(() => 0);
        for (let n = 0; n < 60; n++) await store("a", n);
        return (await store("b", 60)) === 0;
      },
    ],
  };

const HUBS = [
  [frondServer, FLEET_CONFINE],
  [frondServer, "off"],
  [natsServer, FLEET_CONFINE],
] as const;

for (const [column, [kind, confine]] of HUBS.entries()) {
  const [title, options] = [`${kind.name}, frond.confine: ${confine}`, { skip: skipWithout(kind) }];

  test(`what one device can do to another (${title})`, options, async (t) => {
    const hub = await startHub(t, kind, confine);
    for (const [name, row] of Object.entries(ROWS))
      await t.test(name, async () => deepEqual(await row[3](hub), row[column]));
  });

  test(
    `the list names a fast or slow flood of subjects, and no busy healthy device (${title})`,
    options,
    async (t) => {
      const { office, api, problems } = await startHub(t, kind, confine);
      const fill = async (count: number, subject: (n: number) => string): Promise<string> => {
        await api.purge("READINGS", ">");
        for (let n = count - 1; n >= 0; n--) {
          if (n % 5000 === 0) await office.publish(subject(n));
          else office.nc.publish(subject(n));
        }
        return problems();
      };
      const flood = (count: string): RegExp =>
        new RegExp(`^a has ${count} subjects with one message each .* telemetry.a.vibration.\\*$`);
      match(await fill(3000, faulty), flood("3,000"));
      match(await fill(30_000, faulty), flood("about 30,000"));
      match(await fill(120_000, (n) => (n % 61 === 0 ? faulty(n) : healthy(n))), flood("1,968"));
      deepEqual(await fill(160_000, healthy), "");
    },
  );
}

function faulty(n: number): string {
  return `telemetry.a.vibration.${1_798_750_000_000 + n}`;
}

function healthy(n: number): string {
  return `telemetry.${"abc".charAt(n % 3)}.tag.${n % 9000}`;
}
