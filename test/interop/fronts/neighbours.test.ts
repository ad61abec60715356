/** The first seven rows of "A stolen device login" in docs/server/security.md, with the victim at the same front and at another. */
import { deepEqual, doesNotMatch, equal, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/transport-node";
import { PATIENT } from "../../support/until.ts";
import { natsServer, skipWithout, until } from "../servers.ts";
import { RawLink } from "./link.ts";
import { eventually, FrontedFleet, type Machine } from "./site.ts";

/** A server acts on its own answers in the background, and no event shows that it has ignored one. */
const SETTLE_TIME = 500;

/** A stream answers with JSON, and a consumer with an empty message. */
const withReply = (reply: string): string[] =>
  ["telemetry.a.x", "$JS.ACK.FLEET_COMMANDS.a.1.1.1.1.0"].map(
    (subject) => `LMSG ${subject} ${reply} 0\r\n`,
  );

/** What a push consumer on a device sends for a message that it has stored under `stored`. */
const delivery = (to: string, stored: string): string =>
  `LMSG ${to} $JS.ACK.OWN.copy.1.1.1.1.0@${stored} 0\r\n`;

/** The stolen login is that of `a`. */
function trialOf(t: TestContext, { site }: FrontedFleet, office: NatsConnection, front: Machine) {
  const countOf = async (stream: string, subject: string): Promise<number> => {
    const { state } = await site.api(`STREAM.INFO.${stream}`, { subjects_filter: subject });
    return state.subjects?.[subject] ?? 0;
  };
  /** Sends each line over a new link, because a front may close the link. A stored reading follows them. */
  const send = async (...lines: string[]): Promise<void> => {
    const before = await countOf("READINGS", "telemetry.a.last");
    for (const line of [...lines, "LMSG telemetry.a.last 0\r\n"]) {
      const link = await RawLink.open(t, front, "a");
      ok(!link.isClosed, link.received);
      await link.send(`${line}\r\n`);
      link.socket.destroy();
    }
    await eventually(
      "a's own reading",
      async () => (await countOf("READINGS", "telemetry.a.last")) > before,
    );
    await sleep(SETTLE_TIME);
  };
  /** Links as the device, and resolves with the subject that acknowledges its new command. */
  const receive = async (name: string, at: Machine) => {
    const link = await RawLink.open(t, at, name);
    await link.send(`LS+ fleet.deliver.${name}\r\n`);
    await office.request(`commands.${name}.valve`, "secret", PATIENT);
    const [ack] = await until("the command", () =>
      /(?<=MSG .*)\$JS\.ACK\.[^@ ]*(?=[^]*secret)/.exec(link.received),
    );
    return { link, ack };
  };
  const pendingOf = async (name: string): Promise<number> =>
    (await site.api(`CONSUMER.INFO.FLEET_COMMANDS.${name}`)).num_ack_pending;
  return { site, office, front, countOf, send, receive, pendingOf };
}

type Trial = ReturnType<typeof trialOf>;

const ROWS: Readonly<Record<string, (trial: Trial) => Promise<void>>> = {
  async "publish in another's name"({ office, send }) {
    const seen: string[] = [];
    const watch = office.subscribe("telemetry.>", {
      callback: (_, { subject }) => void seen.push(subject),
    });
    await office.flush();
    await send("LMSG telemetry.b.plain 0\r\n", delivery("telemetry.a.copy", "telemetry.b.shown"));
    await watch.drain();
    deepEqual(seen, ["telemetry.a.copy", "telemetry.a.last"]);
  },
  async "store a reading or result in another's name"({ send, countOf }) {
    await send(
      "LMSG fleet.result.b.stored 0\r\n",
      delivery("telemetry.a.copy", "telemetry.b.stored"),
      delivery("fleet.result.a.copy", "fleet.result.b.stored"),
    );
    equal(await countOf("READINGS", "telemetry.b.stored"), 0);
    equal(await countOf("FLEET_RESULTS", "fleet.result.b.stored"), 0);
  },
  async "replace another's reading or status"({ send, countOf }) {
    await send(...["telemetry.b.level", "fleet.status.b"].flatMap(withReply));
    equal(await countOf("READINGS", "telemetry.b.level"), 0);
    equal(await countOf("FLEET_STATUS", "fleet.status.b"), 0);
  },
  async "purge or delete a stream"({ send, countOf }) {
    const calls = ["$JS.API", "$JS.hub.API"].flatMap((prefix) =>
      ["PURGE", "DELETE"].map((verb) => `${prefix}.STREAM.${verb}.KEPT`),
    );
    await send(...calls.flatMap((call) => [`LMSG ${call} _INBOX.a.1 0\r\n`, ...withReply(call)]));
    equal(await countOf("KEPT", "KEPT"), 1);
  },
  async "purge a stream through a backend's empty reply"({ office, send, countOf }) {
    const backend = office.subscribe("telemetry.a.ask", { callback: (_, m) => void m.respond() });
    await office.flush();
    await send("LMSG telemetry.a.ask $JS.API.STREAM.PURGE.KEPT 0\r\n");
    equal(backend.getReceived(), 1);
    equal(await countOf("KEPT", "KEPT"), 1);
  },
};

async function spareVictim(t: TestContext, trial: Trial, name: string, at: Machine): Promise<void> {
  const { front, send, receive, pendingOf } = trial;
  const listener = await RawLink.open(t, front, "a");
  await listener.send("LS+ fleet.deliver.*\r\nLS+ >\r\n");
  const { link, ack } = await receive(name, at);
  await listener.send();
  doesNotMatch(listener.received, /secret/);

  await send(`LMSG ${ack} 0\r\n`, ...withReply(ack));
  equal(await pendingOf(name), 1);

  const twin = await RawLink.open(t, front, "a", name);
  await sleep(SETTLE_TIME);
  await link.send(`LMSG ${ack} 0\r\n\r\n`);
  ok(!link.isClosed, link.received);
  await eventually("the victim's own acknowledgement", async () => (await pendingOf(name)) === 0);
  twin.socket.destroy();
}

test("a stolen login at a front cannot", { skip: skipWithout(natsServer) }, async (t) => {
  const fleet = await FrontedFleet.start(t, { devices: [] });
  const [near, far] = fleet.fronts;
  ok(near && far);
  await fleet.run("frond fleet issue acme a b c");
  const office = await fleet.site.connect();
  t.after(() => office.close());
  await fleet.site.api("STREAM.CREATE.KEPT", { name: "KEPT" });
  await eventually("the stream KEPT", () => office.request("KEPT", "", PATIENT));
  const trial = trialOf(t, fleet, office, near);
  // A consumer answers only the acknowledgement of a message that it has sent.
  (await trial.receive("a", near)).link.socket.destroy();

  for (const [name, row] of Object.entries(ROWS)) await t.test(name, () => row(trial));
  const title = "read or acknowledge the command of a device, or close its link,";
  await t.test(`${title} at the same front`, () => spareVictim(t, trial, "b", near));
  await t.test(`${title} at another front`, () => spareVictim(t, trial, "c", far));
});
