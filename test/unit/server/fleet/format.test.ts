/** The stored format of a command queue, and the reply subjects of deliveries. */
import { deepEqual, equal, rejects } from "node:assert/strict";
import { cpSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { json } from "../../../../src/core/index.ts";
import { STATUS } from "../../../../src/fleet/contract/status.ts";
import { isRepeat, readDelivery, withDelivery } from "../../../../src/fleet/device/delivery.ts";
import { EarlierPostponements } from "../../../../src/fleet/device/full-queue/earlier-postponements.ts";
import { CommandQueue } from "../../../../src/fleet/device/queue.ts";
import { emptyState } from "../../../../src/fleet/device/records.ts";
import { Unanswered } from "../../../../src/fleet/device/unanswered.ts";
import { FleetManager } from "../../../../src/office/manager/index.ts";
import { Log } from "../../../../src/storage/index.ts";
import { nodeHost, openNodeDisk } from "../../../../src/storage/node/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { start, until } from "../peers.ts";
import { fleetHub, queueHas } from "./hub.ts";
import { repoPath } from "../../../support/root.ts";

const FIXTURE = repoPath("test/unit/server/fleet/format-1");
const remotes = [{ url: "nats://pump:p@127.0.0.1:1", disabled: true, fleet: true }];

function copyOfFixture(): string {
  const storeDir = directory();
  cpSync(FIXTURE, storeDir, { recursive: true });
  return storeDir;
}

test("a queue of format 1 opens with its commands and counters", async (t) => {
  const { server } = await start(t, { storeDir: copyOfFixture(), leafnodes: { remotes } });
  const got: unknown[] = [];
  server.subscribe("commands.>", (m) =>
    got.push([m.subject, m.string(), m.headers.get("Nats-TTL")]),
  );
  await queueHas(server, 0, 3);
  deepEqual(got, [
    ["commands.pump.valve", "close", ["never"]],
    ["commands.pump.light", "on", ["never"]],
  ]);
});

test("a queue of format 1 opens with its requests, attempts and results", async (t) => {
  const storeDir = directory();
  cpSync(`${FIXTURE}-requests`, storeDir, { recursive: true });
  const { hub, device } = await fleetHub(t);
  await new FleetManager(await hub.connect(), { timeout: 60_000 }).init();
  const results = new Map<string, unknown>();
  hub.subscribe("fleet.result.pump.*", (m) =>
    results.set(m.subject.split(".")[3] ?? "", [m.headers.get("Frond-State"), m.string()]),
  );
  const { server } = await device({ storeDir });
  server.subscribe("commands.pump.>", (m) => void m.respond("now"));
  await until("three results", () => results.size === 3);
  deepEqual(Object.fromEntries(results), {
    answered: [["done"], "before"],
    begun: [["failed"], ""],
    waiting: [["done"], "now"],
  });
});

test("a queue of a newer format stops the start", async (t) => {
  const storeDir = copyOfFixture();
  const disk = await openNodeDisk(
    join(storeDir, "fleet", readdirSync(join(storeDir, "fleet"))[0] ?? ""),
  );
  const log = new Log({
    disk,
    host: nodeHost(() => {}),
    folder: "commands",
    label: "",
    syncInterval: 1000,
  });
  log.append(Uint8Array.of(2, 1));
  await new Promise((resolve) => log.close(resolve));
  disk.close();
  await rejects(
    start(t, { storeDir, leafnodes: { remotes } }),
    /commands of the device pump.*newer Frond/,
  );
});

test("both forms of a delivery's reply give its sequence, time and subject", () => {
  const short = "$JS.ACK.S.7.1.42.5.1800000000123456789.3";
  for (const ack of [
    short,
    short.replace("ACK", "ACK._.HASH"),
    `${short.replace("ACK", "ACK.hub.1")}.x`,
  ]) {
    const expected = {
      stream: "S",
      seq: 42,
      consumerSeq: 5,
      count: 1,
      time: 1_800_000_000_123,
      subject: "commands.7.a@b",
      acks: [ack, short],
    };
    deepEqual(readDelivery(`${ack}@commands.7.a@b` as never), expected);
  }
  equal(readDelivery(short as never), null);
});

test("a recreated stream is recognised even if the hub's clock was set back", () => {
  const at = (seq: number, time: number) => ({
    stream: "S",
    seq,
    consumerSeq: seq,
    count: 1,
    time,
    subject: "" as const,
    acks: [],
  });
  const had = [at(1, 5000), at(2, 4990), at(9, 6000)].reduce(withDelivery, emptyState());
  deepEqual(
    [at(1, 5000), at(2, 4990), at(9, 6000)].map((one) => isRepeat(had, one)),
    [true, true, true],
  );
  deepEqual(
    [at(1, 100), at(1, 7000), at(9, 5500), at(10, 5500)].map((one) => isRepeat(had, one)),
    [false, false, false, false],
  );
});

test("the note of unanswered requests is read in version 1, and ignored in a later one", () => {
  const request = { seq: 7, stream_seq: 3, id: "up", attempts: 1 };
  const read = (version: number) =>
    new Unanswered({
      getNote: () => JSON.stringify({ version, requests: [request] }),
      setNote() {},
    }).get(7);
  deepEqual([read(1), read(2)], [request, undefined]);
});

test("the note of postponed commands is read in version 1, without those whose delay has run out", () => {
  const read = (version: number, date: number) =>
    new EarlierPostponements(
      {
        getNote: () => `{"version":${version},"date":1800000000000,"commands":[7,540,9,600]}`,
        setNote() {},
      },
      { now: () => 0, date: () => date },
    ).takeUnasked(10);
  deepEqual(
    [read(1, 1.8e12), read(1, 1.8e12 + 550_000), read(1, 0), read(2, 1.8e12)],
    [[7, 9], [9], [7, 9], []],
  );
});

test("a status of version 1 marks the store of a stand-in queue", () => {
  const marks = [',"stand_in":true', ""].map((member) => {
    const read = json.readStruct(`{"version":1,"store":{"id":"a"${member}}}`, STATUS);
    return read.ok ? read.value.store?.stand_in === true : null;
  });
  deepEqual(marks, [true, false]);
});

test("the note of a missed receipt is read in version 1, and ignored in a later one", async () => {
  const host = Object.assign(
    nodeHost(() => {}),
    { now: () => 0, date: () => 0, newToken: () => "a" },
  );
  for (const note of ["1 missed", "1 received", "2 missed"]) {
    const disk = await openNodeDisk(directory());
    const log = new Log({ disk, host, folder: "commands", label: "", syncInterval: 1000 });
    log.setNote("receipt", note);
    await new Promise((resolve) => log.close(resolve));
    const queue = new CommandQueue(host, disk, "pump");
    equal(queue.missedReceipt, note === "1 missed");
    await new Promise((resolve) => queue.close(resolve));
    disk.close();
  }
});
