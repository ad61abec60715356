/** Unmodified JetStream clients publish through a spool, below a nats-server with a fleet's permissions. */
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import { test } from "node:test";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { devicePermissions } from "../../src/fleet/contract/names.ts";
import { drained, Site } from "../unit/server/spool/site.ts";
import {
  natsCli,
  natsPython,
  natsServer,
  Running,
  ServerUnderTest,
  skipWithout,
} from "./servers.ts";
import { repoPath } from "../support/root.ts";

const [SUBJECT, timeout] = ["telemetry.pump.level", 60_000];
const PUBLISHER = repoPath("test/interop/handlers/jetstream_publisher.py");
const HUB = `listen: "127.0.0.1:-1", leafnodes { listen: "127.0.0.1:-1" }, jetstream { store_dir: js }
  accounts { A { jetstream: enabled, users: [
    { user: office, password: p }
    { user: pump, password: p, permissions: ${JSON.stringify(devicePermissions("pump"))} }
  ] } }`;

test(
  "nats.js, nats.py and nats pub get the spool's acknowledgement, with the link down and up",
  { skip: skipWithout(natsServer, natsCli, natsPython) },
  async (t) => {
    const hub = await ServerUnderTest.start(t, natsServer, HUB);
    const office = await connect({ port: await hub.clientPort(), user: "office", pass: "p" });
    t.after(() => office.close());
    const { streams } = await jetstreamManager(office, { timeout });
    await streams.add({ name: "READINGS", subjects: ["telemetry.>"] });
    const spool = {
      subjects: ["telemetry.>"],
      confirm: "stream",
      acknowledge: true,
      maxBytes: 65_536,
    };
    const site = await Site.start(t, await hub.leafPort(), spool, "pump:p@");
    const url = site.server.clientUrl;
    const js = jetstream(await site.server.connect(), { timeout });
    const publishAll = async (): Promise<void> => {
      match((await js.publish(SUBJECT, "js")).stream, /^spool:/);
      for (const command of [
        [...natsPython.command, PUBLISHER, url, SUBJECT, "py"],
        [...natsCli.command, "-s", url, "--timeout=60s", "pub", "--jetstream", SUBJECT, "cli"],
      ]) {
        const program = new Running(t, command, hub.dir);
        equal(await program.ended(), 0, program.text);
        await program.said(/spool:/);
      }
      await rejects(js.publish(SUBJECT, new Uint8Array(100_000)), { code: 10_077 });
    };
    await publishAll();
    await site.up();
    await publishAll();
    await drained(site.server);
    const bodies = [];
    for (let seq = 1; seq <= 6; seq++)
      bodies.push((await streams.getMessage("READINGS", { seq }))?.string());
    deepEqual(bodies, ["js", "py", "cli", "js", "py", "cli"]);

    // A condition goes to the hub, whose answer needs the inbox prefix that the fleet guide names.
    const prefixed = jetstream(await site.server.connect({ inboxPrefix: "_INBOX.pump" }), {
      timeout,
    });
    const { stream, seq } = await prefixed.publish(SUBJECT, "", { expect: { lastSequence: 6 } });
    deepEqual([stream, seq], ["READINGS", 7]);
  },
);
