/** Streams, spools and MQTT state that a release wrote open with all their content. */
import { deepEqual } from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, type IClientOptions, type IPublishPacket } from "mqtt";
import { startServer } from "../../../src/server/index.ts";
import { copyOf, filesIn, releasesWith } from "./releases.ts";
import {
  FIFTY_YEARS,
  LEARNED,
  PERSISTENT,
  readStreams,
  SPOOLED,
  spoolingLeaf,
  STREAM_FOLDERS,
  type StoredStream,
} from "./sample-stores.ts";
import { countingHub, keepingLeaf, KEPT, PURGED } from "./sample-kept.ts";
import { AT_SITE, startSite } from "./sample-site.ts";
import { PATIENT } from "../../support/until.ts";

const LIMIT = { timeout: 120_000 };

/** Connects a device. `received` resolves with its first `count` messages. */
function device(t: TestContext, url: string, options: IClientOptions, count: number) {
  const client = connect(url, { ...options, reconnectPeriod: 0 });
  t.after(() => client.end(true));
  const packets: IPublishPacket[] = [];
  const received = new Promise<IPublishPacket[]>((resolve) => {
    client.on("message", (_topic, _payload, packet) => {
      if (packets.push(packet) === count) resolve(packets);
    });
  });
  return { client, received };
}

for (const [folder, options] of Object.entries(STREAM_FOLDERS)) {
  for (const release of releasesWith(folder)) {
    test(`${release}: ${folder} keep their messages, deletions and consumers`, async () => {
      const expected = JSON.parse(readFileSync(copyOf(release, `${folder}.json`), "utf8"));
      const store = { ...options, storeDir: copyOf(release, folder) };
      deepEqual(await readStreams(store), expected);
      deepEqual(await readStreams(store), expected, "after this build has written to the store");
    });
  }
}

for (const release of releasesWith("spool")) {
  test(`${release}: a spool sends its messages in order, with their headers`, LIMIT, async (t) => {
    const hub = await startServer({ leafnodes: { port: -1 } });
    t.after(() => hub.stop());
    const client = await hub.connect();
    t.after(() => client.close());
    const messages = client.subscribe("telemetry.>", { max: SPOOLED });
    await client.flush();
    const leaf = await spoolingLeaf(copyOf(release, "spool"), hub.leafUrl);
    t.after(() => leaf.stop());
    const got = [];
    for await (const m of messages) got.push([m.subject, m.string(), m.headers?.get("Unit")]);
    const sent = Array.from({ length: SPOOLED }, (_, i) => [
      `telemetry.${i % 3}`,
      `reading ${i}`,
      i % 2 === 0 ? "bar" : "",
    ]);
    deepEqual(got, sent);
  });
}

for (const release of releasesWith("mqtt")) {
  test(`${release}: MQTT sessions, queued and retained messages are kept`, LIMIT, async (t) => {
    const storeDir = copyOf(release, "mqtt");
    const server = await startServer({ jetstream: { storeDir }, mqtt: { port: -1 } });
    t.after(() => server.stop());
    for (const options of Object.values(PERSISTENT)) {
      const queued = await device(t, server.mqttUrl, options, 2).received;
      deepEqual(
        queued.map(({ topic, payload, qos }) => [topic, String(payload), qos]),
        [
          ["commands/valve", "open", 1],
          ["commands/v1.0/pump", "start", 2],
        ],
      );
    }
    const { client, received } = device(t, server.mqttUrl, { protocolVersion: 5 }, 1);
    client.subscribe("state/+");
    deepEqual(
      (await received).map((p) => [
        p.topic,
        String(p.payload),
        p.retain,
        p.properties?.contentType,
      ]),
      [["state/living room", "warm", true, "text/plain"]],
    );
  });
}

// The release that introduced `dates` also introduced `key-copy` and the backup in `mark`.
for (const release of releasesWith("clock-jump")) {
  const expectedOf = (folder: string) =>
    JSON.parse(readFileSync(copyOf(release, `${folder}.json`), "utf8"));

  test(`${release}: an encrypted store opens with only its key-copy`, async () => {
    const storeDir = copyOf(release, "encrypted-streams");
    rmSync(join(storeDir, "jetstream/frond.store/key"));
    const streams = await readStreams({ ...STREAM_FOLDERS["encrypted-streams"], storeDir });
    deepEqual(streams, expectedOf("encrypted-streams"));
  });

  for (const [folder, options] of Object.entries(STREAM_FOLDERS)) {
    test(`${release}: ${folder} without segments get their configs from the mark`, async () => {
      const storeDir = copyOf(release, folder);
      for (const path of filesIn(storeDir)) {
        if (path.endsWith(".log")) rmSync(join(storeDir, path));
      }
      const outline = (streams: StoredStream[]) =>
        streams.map(({ config, created, state }) => [config, created, state.last_seq]);
      deepEqual(outline(await readStreams({ ...options, storeDir })), outline(expectedOf(folder)));
    });
  }

  test(`${release}: messages from before a clock jump keep their true age`, LIMIT, async (t) => {
    const storeDir = copyOf(release, "clock-jump");
    const hub = await startServer({ leafnodes: { port: -1 }, jetstream: { storeDir } });
    t.after(() => hub.stop());
    const leaf = await spoolingLeaf(join(storeDir, "spool"), hub.leafUrl, FIFTY_YEARS);
    t.after(() => leaf.stop());
    while (leaf.spools[0]?.msgs !== 0) await sleep(10);
    const texts = [];
    for (const seq of [1, 2, 3, 4]) {
      const answer = await hub.request(
        "$JS.API.STREAM.MSG.GET.AGED",
        JSON.stringify({ seq }),
        PATIENT,
      );
      texts.push(atob(JSON.parse(answer.string()).message?.data ?? ""));
    }
    deepEqual(texts, ["before", "after", "before", "after"]);
  });
}

for (const release of releasesWith("learned-streams")) {
  test(`${release}: a spool still waits for the streams that it learned`, LIMIT, async (t) => {
    const hub = await startServer({ leafnodes: { port: -1 } });
    t.after(() => hub.stop());
    const client = await hub.connect();
    t.after(() => client.close());
    const subjects = [...Object.values(LEARNED), "telemetry.other"];
    const messages = client.subscribe("telemetry.>");
    await client.flush();
    const leaf = await spoolingLeaf(copyOf(release, "learned-streams"), hub.leafUrl);
    t.after(() => leaf.stop());
    for (const subject of subjects) leaf.publish(subject, "second");
    for await (const { subject } of messages) if (subject === "telemetry.other") break;
    const waiting = () => leaf.spools[0]?.peek().map(({ subject }) => subject);
    while (waiting()?.includes("telemetry.other")) await sleep(10);
    deepEqual(waiting(), Object.values(LEARNED));
  });
}

for (const release of ["format-1", ...releasesWith("site")]) {
  test(
    `${release}: a site's spool opens without a machine, and sends the urgent message first`,
    LIMIT,
    async (t) => {
      const storeDir = copyOf(release, "site");
      const hub = await startServer({ leafnodes: { port: -1 } });
      t.after(() => hub.stop());
      const client = await hub.connect();
      t.after(() => client.close());
      const messages = client.subscribe("telemetry.>", { max: AT_SITE.length });
      await client.flush();
      const site = await startSite(storeDir, hub.leafUrl);
      t.after(() => site.stop());
      const subjects = await Array.fromAsync(messages, ({ subject }) => subject);
      // The alarm was stored last.
      deepEqual(subjects, AT_SITE.toReversed());
    },
  );
}

for (const release of ["format-1", ...releasesWith("kept")]) {
  test(
    `${release}: a spool has its list of losses, and sends its kept messages on request`,
    LIMIT,
    async (t) => {
      const { hub, got } = await countingHub();
      t.after(() => hub.stop());
      const leaf = await keepingLeaf(copyOf(release, "kept"), hub.leafUrl);
      t.after(() => leaf.stop());
      const [spool] = leaf.spools;
      deepEqual(
        spool?.losses?.map(({ reason, count }) => [reason, count]),
        [["purged", PURGED]],
      );
      deepEqual([spool.msgs, await spool.resend({ since: new Date(0) })], [0, KEPT]);
      while (got.length < KEPT) await sleep(10);
      deepEqual(
        got,
        Array.from({ length: KEPT }, (_, n) => n),
      );
    },
  );
}
