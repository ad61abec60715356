/** What a spool must do for the streams of a hub of either kind. */
import { deepEqual, equal, match } from "node:assert/strict";
import type { TestContext } from "node:test";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { logged, until } from "../../server/peers.ts";
import type { Hub } from "./against-hub.ts";
import { drained, Inbox, numbers, Site, spoolOf } from "../../server/spool/site.ts";

/** The leaf node binds to A, which imports `t.far` from B. */
const config = (permissions = "", jetstream = ""): string => `
jetstream { store_dir: ${JSON.stringify(directory())}, ${jetstream} }
accounts {
  A { jetstream: enabled, imports: [ { service { account: B, subject: "t.far" } } ], users: [
    { user: app, password: p }
    { user: edge, password: p, permissions { ${permissions} } }
  ] }
  B { jetstream: enabled, exports: [ { service: "t.far" } ], users: [ { user: far, password: p } ] }
}
leafnodes { listen: "127.0.0.1:-1" }`;

async function stream(nc: NatsConnection, verb: string, settings?: object): Promise<number> {
  const body = settings ? JSON.stringify({ name: "T", subjects: ["t.a"], ...settings }) : "";
  const answer = await nc.request(`$JS.API.STREAM.${verb}.T`, body, { timeout: 60_000 });
  return answer.json<{ state: { messages: number } }>().state.messages;
}

async function fullStream(t: TestContext, hub: Hub, nc = hub.nc, subject = "t.a"): Promise<void> {
  const limits = { subjects: [subject], discard: "new", max_msg_size: 900 };
  await stream(nc, "CREATE", { ...limits, max_msgs: 10 });
  const site = await Site.start(t, hub.leafPort, {}, "edge:p@");
  await site.publish(subject, numbers(1, 30));
  await site.up();
  await logged(site.log, /keeps a message on .* stream "T" refuses it: maximum messages exceeded/);
  await drained(site.server, 20);
  const linkz = await fetch(`${site.server.monitoringUrl}/linkz`);
  match(await linkz.text(), /"refusal": ?".*maximum messages exceeded/);
  await site.publish(subject, ["x".repeat(50_000), "31"]);
  await stream(nc, "UPDATE", limits);
  await drained(site.server, 1);
  equal(await stream(nc, "INFO"), 31);
}

type Case = (t: TestContext, start: (config: string) => Promise<Hub>) => Promise<void>;

export const STREAM_CASES: Record<string, Case> = {
  async "refused messages are kept, named, and stored when the stream has room"(t, start) {
    await fullStream(t, await start(config("", "domain: hub")));
  },

  async "acknowledgements work with narrow permissions and a private inbox"(t, start) {
    await fullStream(t, await start(config('publish: "t.>", subscribe: "_INBOX_edge.>"')));
  },

  async "acknowledgements come from a stream in another account"(t, start) {
    const hub = await start(config());
    const far = await connect({ port: hub.nc.info?.port ?? 0, user: "far", pass: "p" });
    t.after(() => far.close());
    await fullStream(t, hub, far, "t.far");
  },

  async "a full account is probed without a retry, until its limit is raised"(t, start) {
    const limited = (limit: string): string => `A { jetstream { max_file: ${limit} }`;
    const hub = await start(config().replace("A { jetstream: enabled", limited("250KB")));
    await stream(hub.nc, "CREATE", {});
    const photos = await Inbox.open(hub.nc, "t.a");
    const site = await Site.start(t, hub.leafPort, {}, "edge:p@");
    await site.publish(
      "t.a",
      Array.from({ length: 3 }, () => "x".repeat(100_000)),
    );
    await site.up();
    await logged(site.log, /resource limits exceeded for account/);
    await until("some probes", () => (spoolOf(site.server).overheadBytes ?? 0) > 8000);
    equal(photos.messages.length, 3);
    await hub.reload((text) => text.replace(limited("250KB"), limited("5MB")));
    await drained(site.server);
    equal(await stream(hub.nc, "INFO"), 3);
  },

  async "the spool's inbox precedes other interest at the hub's subscription limit"(t, start) {
    const hub = await start(`max_subs: 8\n${config()}`);
    await stream(hub.nc, "CREATE", {});
    const site = await Site.start(t, hub.leafPort, {}, "edge:p@");
    const local = await site.server.connect();
    t.after(() => local.close());
    for (const name of numbers(1, 8)) await Inbox.open(local, `other.${name}`);
    await site.publish("t.a", ["1"]);
    await site.up();
    await drained(site.server);
    deepEqual(spoolOf(site.server).confirmed, { stream: 1, hub: 0 });
    equal(await stream(hub.nc, "INFO"), 1);
  },

  async "a spooled request waits for its stream, and its publisher gets the answer"(t, start) {
    const hub = await start(config());
    const spool = { confirm: "stream", requests: true, noInterest: "drop" };
    const site = await Site.start(t, hub.leafPort, spool, "edge:p@");
    await site.up();
    const answer = site.server.request("t.a", "1", { timeout: 60_000 });
    await until("the refusal", () => spoolOf(site.server).refusal.includes("no responders"));
    await stream(hub.nc, "CREATE", {});
    match((await answer).string(), /"seq": ?1/);
    await drained(site.server);
  },

  async "a spool in between stores the messages and passes on their acknowledgements"(t, start) {
    const hub = await start(config());
    await stream(hub.nc, "CREATE", {});
    const middle = await Site.start(t, hub.leafPort, {}, "edge:p@");
    await middle.server.stop();
    const options = middle.options({}, "edge:p@");
    await middle.run({
      ...options,
      leafnodes: { ...options.leafnodes, host: "127.0.0.1", port: -1 },
    });
    const site = await Site.start(t, Number(new URL(middle.server.leafUrl).port), {
      store: "memory",
    });
    await site.server.stop();
    await site.run({ ...site.options({ confirm: "stream" }), serverName: "device" });
    await site.publish("t.a", numbers(1, 5));
    await site.up();
    await until("the messages in the middle", () => spoolOf(middle.server).msgs >= 5);
    await middle.up();
    await drained(site.server);
    equal(await stream(hub.nc, "INFO"), 5);
  },
};

/** A Frond hub returns its streams' answers to a link without an inbox, as `lines/once/sites` checks. */
export const NATS_SERVER_CASES: Record<string, Case> = {
  async "without an inbox, confirm: stream keeps messages and auto sends them"(t, start) {
    const hub = await start(config('subscribe { deny: ">" }'));
    const inbox = await Inbox.open(hub.nc, "t.a");
    const site = await Site.start(t, hub.leafPort, { confirm: "stream" }, "edge:p@");
    await site.publish("t.a", ["1"]);
    await site.up();
    await until("the refusal", () => spoolOf(site.server).refusal.includes("_INBOX.>"));
    await site.server.reload(site.options({}, "edge:p@"));
    deepEqual(await inbox.bodies(1), ["1"]);
  },
};
