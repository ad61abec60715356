/** What a spool must do below a hub of either kind. The tests of each kind supply the hub. */
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import type { TestContext } from "node:test";
import type { NatsConnection } from "@nats-io/transport-node";
import { logged, until } from "../../server/peers.ts";
import { drained, Inbox, numbers, Site, spoolOf } from "../../server/spool/site.ts";

export interface Hub {
  readonly leafPort: number;
  readonly nc: NatsConnection;
  /** Edits the configuration file and reloads it. */
  reload(edit: (config: string) => string): Promise<void>;
}

/** Every hub has these settings. The leaf node's user may not publish to `t.secret`. */
export const HUB_CONFIG = `max_payload: 1000
authorization { users: [
  { user: app, password: p }
  { user: edge, password: p, permissions { publish { deny: ["t.secret"] } } }
] }
leafnodes { listen: "127.0.0.1:-1" }`;

const siteOf = (t: TestContext, hub: Hub, spool = {}): Promise<Site> =>
  Site.start(t, hub.leafPort, spool, "edge:p@");

export const CASES: Record<string, (t: TestContext, hub: Hub) => Promise<void>> = {
  async "messages arrive in order after an outage, a restart and a lost PONG"(t, hub) {
    const site = await siteOf(t, hub, { subjects: ["t.>", "t.a"] });
    const [there, here] = [await Inbox.open(hub.nc, "t.>"), await site.server.connect()];
    const local = await Inbox.open(here, "t.a");
    await site.publish("t.a", numbers(1, 500));
    deepEqual(await local.bodies(500), numbers(1, 500));
    equal(local.messages[0]?.headers, undefined);
    await here.close();
    await site.server.stop();
    await site.run(site.options({}, "edge:p@"));
    await site.up();
    await drained(site.server);
    site.line.stall();
    await site.publish("t.b", numbers(501, 510));
    await until("messages in flight", () => spoolOf(site.server).inFlight === 10);
    await site.down();
    await site.publish("t.a", numbers(511, 520));
    await site.up();
    deepEqual(await there.bodies(520), numbers(1, 520));
    equal(new Set(there.messages.map((one) => one.headers?.get("Nats-Msg-Id"))).size, 520);
    equal(spoolOf(site.server).resent, 10);
  },

  async "a healthy link keeps the order of small and large messages, and of waiting ones"(t, hub) {
    const site = await siteOf(t, hub);
    const first = await Inbox.open(hub.nc, "t.a");
    await site.up();
    for (const body of numbers(1, 20)) {
      await site.publish("t.a", [body, body.padEnd(900)]);
      await drained(site.server);
    }
    // The two subjects take turns at the same place of a reused buffer.
    for (const body of numbers(21, 30)) {
      await site.publish("t.b", [body]);
      await site.publish("t.a", [body]);
    }
    const twice = numbers(1, 20).flatMap((body) => [body, body.padEnd(900)]);
    deepEqual(await first.bodies(50), [...twice, ...numbers(21, 30)]);
    const second = await Inbox.open(hub.nc, "t.b");
    await site.publish("t.b", ["31"]);
    deepEqual(await second.bodies(11), numbers(21, 31));
  },

  async "messages wait for their subscriber, while wanted subjects pass"(t, hub) {
    const site = await siteOf(t, hub);
    const early = await Inbox.open(hub.nc, "t.early");
    await site.publish("t.late", numbers(1, 3));
    await site.publish("t.early", ["x"]);
    await site.up();
    await early.bodies(1);
    await site.publish("t.late", numbers(4, 5));
    await drained(site.server, 5);
    deepEqual(await (await Inbox.open(hub.nc, "t.late")).bodies(5), numbers(1, 5));
  },

  async "each queue group gets a message once, a local member first"(t, hub) {
    const site = await siteOf(t, hub);
    const here = await site.server.connect();
    t.after(() => here.close());
    const local = await Inbox.open(here, "t.a", "both");
    const both = await Inbox.open(hub.nc, "t.*", "both");
    const workers = await Inbox.open(hub.nc, "t.a", "workers");
    await site.publish("t.a", numbers(1, 5));
    await site.up();
    await drained(site.server);
    await site.publish("t.a", numbers(6, 10));
    await site.publish("t.b", ["last"]);
    deepEqual(await workers.bodies(10), numbers(1, 10));
    deepEqual(await local.bodies(10), numbers(1, 10));
    deepEqual(await both.bodies(1), ["last"]);
  },

  async "a message that the hub would refuse is kept, and the link stays up"(t, hub) {
    const site = await siteOf(t, hub, { noInterest: "drop" });
    const there = await Inbox.open(hub.nc, "t.>");
    await site.publish("t.secret", ["no"]);
    await site.publish("t.a", ["x".repeat(1001), "y".repeat(1000)]);
    site.server.publish("t.a", "z".repeat(970), { headers: { Colour: "red" } });
    site.server.publish("t.a", "mine", { headers: { "Nats-Msg-Id": "7" } });
    await site.up();
    deepEqual(await there.bodies(3), ["y".repeat(1000), "z".repeat(970), "mine"]);
    deepEqual(there.messages[1]?.headers?.keys(), ["Colour"]);
    deepEqual(there.messages[2]?.headers?.values("Nats-Msg-Id"), ["7"]);
    await logged(site.log, /"t.secret" but cannot send it: the link's permissions/);
    await logged(site.log, /max_payload of 1000/);
    await drained(site.server, 2);
    equal(site.server.remotes.list()[0]?.flaps, 0);
  },

  async "an urgent message overtakes a replay, and only the latest state follows"(t, hub) {
    const site = await siteOf(t, hub);
    await site.server.reload(
      site.options({ latest: ["t.state"] }, "edge:p@", { urgent: ["t.alarm"] }),
    );
    const there = await Inbox.open(hub.nc, "t.>");
    await site.publish("t.a", numbers(1, 500));
    await site.publish("t.state", numbers(1, 50));
    await site.publish("t.alarm", ["fire"]);
    match(site.server.explain("t.state").notes.join(), /replaced by a newer one/);
    await site.up();
    deepEqual(await there.bodies(502), ["fire", ...numbers(1, 500), "50"]);
    await drained(site.server);
    equal(spoolOf(site.server).replaced, 49);
  },

  async "requests get a 503 unless they are spooled"(t, hub) {
    const site = await siteOf(t, hub);
    hub.nc.subscribe("t.q", { callback: (_, message) => void message.respond("42") });
    await hub.nc.flush();
    await rejects(site.server.request("t.q", "", { timeout: 60_000 }), { code: "NO_RESPONDERS" });
    await site.server.reload(site.options({ requests: true }, "edge:p@"));
    const answer = site.server.request("t.q", "", { timeout: 120_000 });
    await drained(site.server, 1);
    await site.up();
    equal((await answer).string(), "42");
  },

  async "the hub's messages are neither asked for nor sent back"(t, hub) {
    const site = await siteOf(t, hub, { subjects: [">"] });
    const [there, here] = [await Inbox.open(hub.nc, "t.>"), await site.server.connect()];
    t.after(() => here.close());
    const local = await Inbox.open(here, "t.down");
    await site.up();
    await site.publish("t.up", ["up"]);
    await there.bodies(1);
    hub.nc.publish("t.other", "other");
    hub.nc.publish("t.down", "down");
    await local.bodies(1);
    await site.publish("t.up", ["end"]);
    deepEqual(await there.bodies(4), ["up", "other", "down", "end"]);
    equal(site.server.remotes.list()[0]?.link?.in.msgs, 1);
  },
};

/** It takes seconds, because the spool checks the permissions at intervals. */
export async function liftedDenial(t: TestContext, hub: Hub): Promise<void> {
  const site = await siteOf(t, hub);
  const there = await Inbox.open(hub.nc, "t.secret");
  await site.publish("t.secret", ["kept"]);
  await site.up();
  await logged(site.log, /reconnects to learn whether the hub still denies/);
  deepEqual(
    [site.server.remotes.list()[0]?.flaps, there.messages],
    [0, []],
    "a planned reconnect is no flap",
  );
  await hub.reload((config) => config.replace("t.secret", "t.other"));
  deepEqual(await there.bodies(1), ["kept"]);
}
