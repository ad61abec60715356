/**
 * A hub and a leaf node with default settings, each on a disk that loses its power at random moments.
 * The hub's stream must end up with each message whose publisher was told that it is safe.
 */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { seedsOf } from "../../../support/seeds.ts";
import { HOUR, MINUTE, SECOND, type Site } from "../site.ts";
import { run } from "../virtual-time.ts";
import {
  missingAtHub,
  mqtt,
  PUBLISH,
  QOS_1,
  QOS_2,
  RETAIN,
  sensorOf,
  start,
  SYNC_TIME,
} from "./machines.ts";

const ROUNDS = 6;

/** `safe` tells which messages the publisher may forget by now. */
interface Publisher {
  publish(n: number): void;
  safe(): Iterable<number>;
}

function acknowledged(client: Site["atHub"]): Publisher {
  const { messages } = client.subscribe("_INBOX.app.*");
  return {
    publish: (n) => client.publish(`t.${n}`, "", `_INBOX.app.${n}`),
    safe: () =>
      messages
        .filter(({ body }) => /"seq":[1-9]/.test(body))
        .map(({ subject }) => Number(subject.split(".")[2])),
  };
}

async function sensor(site: Site, qos: number): Promise<Publisher> {
  const client = await sensorOf(site);
  const sent: number[] = [];
  const has = (first: number, n: number): boolean =>
    client.received.includes(mqtt.packet(first, mqtt.u16(n)));
  return {
    publish(n) {
      sent.push(n);
      client.send(mqtt.packet(PUBLISH | qos, mqtt.field(`t/${n}`) + mqtt.u16(n)));
      if (qos === QOS_2) client.ack(mqtt.PUBREL, n);
    },
    safe: () => sent.filter((n) => has(qos === QOS_2 ? 0x70 : 0x40, n)),
  };
}

/** Each gives the spool's options, and connects a publisher. */
const WAYS: Record<string, [string, (site: Site) => Publisher | Promise<Publisher>]> = {
  "a flush": [
    "",
    ({ atLeaf }) => {
      const safe: number[] = [];
      const publish = (n: number): void => {
        atLeaf.publish(`t.${n}`, "");
        atLeaf.flush(() => safe.push(n));
      };
      return { publish, safe: () => safe };
    },
  ],
  "a spool's acknowledgement": [
    "acknowledge: true, batch: true",
    (site) => acknowledged(site.atLeaf),
  ],
  "a stream's acknowledgement": ["", (site) => acknowledged(site.atHub)],
  "a PUBACK": ["", (site) => sensor(site, QOS_1)],
  "a PUBCOMP": ["", (site) => sensor(site, QOS_2)],
};

for (const [way, [spool, connect]] of Object.entries(WAYS))
  for (const seed of seedsOf(2))
    test(`no power cut loses a message after ${way} (seed ${seed})`, async (t) => {
      const { site, cutPower } = await start(t, seed, spool);
      const { random, line } = site;
      const safe = new Set<number>();
      for (let round = 0; round < ROUNDS; round++) {
        line.isOn = round % 3 !== 0;
        const publisher = await connect(site);
        await run(random.between(1, 20) * SECOND);
        for (let left = random.between(5, 40); left > 0; left--) {
          publisher.publish(++site.published);
          await run(random.between(1, 3 * SYNC_TIME));
        }
        for (const n of publisher.safe()) safe.add(n);
        await cutPower(round % 2 === 0 ? "leaf" : "hub");
      }
      await site.drain(HOUR);
      await cutPower("hub");
      ok(safe.size > site.published / 2, `only ${safe.size} of ${site.published} were confirmed`);
      deepEqual(await missingAtHub(site, safe), []);
    });

for (const confirm of ["auto", "hub"])
  test(`no power cut loses what a machine's spool has deleted (confirm: ${confirm})`, async (t) => {
    const { site, cutPower } = await start(t, 1, "confirm: stream");
    site.line.isOn = false;
    const machine = await site.startMachine(`confirm: ${confirm}`);
    const all = Array.from({ length: 100 }, (_, i) => i + 1);
    for (const n of all) {
      machine.client.publish(`t.${n}`, "");
      if (n % 20 > 0) continue;
      await run(1);
      await site.timeUntil("the machine's spool", () => machine.spool().msgs === 0, 5 * MINUTE);
      await cutPower("leaf");
    }
    site.line.isOn = true;
    await site.drain(HOUR);
    deepEqual(await missingAtHub(site, all), []);
  });

test("messages that nobody waits for share one sync within 10 s", async (t) => {
  const { site, disks, cutPower } = await start(t, 1);
  site.line.isOn = false;
  const client = await sensorOf(site);
  const publish = async (n: number): Promise<void> => {
    site.atLeaf.publish(`t.${3 * n}`, "");
    site.atHub.publish(`t.${3 * n + 1}`, "");
    client.send(mqtt.packet(PUBLISH | RETAIN, `${mqtt.field(`t/${3 * n + 2}`)}on`));
    await run(40);
  };
  // The first messages create the files.
  await publish(0);
  await run(3 * MINUTE);
  const syncs = (): number => disks.hub.counts.syncs + disks.leaf.counts.syncs;
  const before = syncs();
  for (let n = 1; n < 100; n++) await publish(n);
  equal(syncs(), before);
  await run(7 * SECOND);
  await cutPower("hub");
  await cutPower("leaf");
  equal((await site.atLeaf.api("STREAM.INFO.$MQTT_rmsgs")).state.messages, 100);
  site.line.isOn = true;
  await site.drain(HOUR);
  deepEqual(await missingAtHub(site, Array(300).keys()), []);
});
