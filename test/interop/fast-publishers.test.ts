/** The fast publishers of the official Go client, many at once, directly and behind a leaf node. */
import { equal } from "node:assert/strict";
import { test } from "node:test";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import {
  frondServer,
  natsCli,
  natsServer,
  Running,
  ServerUnderTest,
  skipWithout,
  until,
} from "./servers.ts";

const [PUBLISHERS, MESSAGES] = [100, 20_000];
const LISTEN = `listen: "127.0.0.1:-1"`;
const HUB = `${LISTEN}, leafnodes { listen: "127.0.0.1:-1" }, jetstream { store_dir: js, domain: hub }`;
const LEAF = `${LISTEN}, default_js_domain { "$G": hub }`;
const skip = skipWithout(natsServer, natsCli);

for (const kind of [frondServer, natsServer]) {
  for (const way of ["directly", "through a leaf node"]) {
    test(`${kind.name} stores all that fast publishers send ${way}`, { skip }, async (t) => {
      const hub = await ServerUnderTest.start(t, kind, HUB);
      const office = await connect({ port: await hub.clientPort() });
      t.after(() => office.close());
      const { streams } = await jetstreamManager(office);
      const config = { name: "benchstream", subjects: ["t"], allow_batched: true };
      await streams.add(config);
      const remote = `leafnodes { remotes: [{ url: "nats://127.0.0.1:${await hub.leafPort()}" }] }`;
      const entry =
        way === "directly" ? hub : await ServerUnderTest.start(t, kind, `${LEAF}, ${remote}`);
      const port = await entry.clientPort();
      const probe = await connect({ port });
      t.after(() => probe.close());
      await until("the stream's interest", () => probe.request("t").catch(() => null));
      const { last_seq: before } = (await streams.info(config.name)).state;
      const shape = [`--clients=${PUBLISHERS}`, `--msgs=${MESSAGES}`, "--max-outstanding-acks=2"];
      const bench = ["bench", "js", "pub", "fast", "t", "--no-progress", "--batch=50", ...shape];
      const place = `--server=127.0.0.1:${port}`;
      const run = new Running(t, [...natsCli.command, place, ...bench], hub.dir);
      equal(await run.ended(), 0, run.text);
      equal((await streams.info(config.name)).state.messages - before, MESSAGES, run.text);
    });
  }
}
