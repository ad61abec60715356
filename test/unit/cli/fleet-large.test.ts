/** The calls with which the office reads the consumers of a large fleet, on mocked time. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import {
  ApiError,
  CODES,
  type JetStreamApi,
  type StreamInfo,
} from "../../../src/office/manager/api.ts";
import { readConsumers, readSomeConsumers } from "../../../src/office/manager/consumers.ts";

const NAMES = Array.from({ length: 20_000 }, (_, i) => `pump-${i}`);
const STREAM = {
  config: { name: "FLEET_COMMANDS" },
  state: { consumer_count: NAMES.length },
  cluster: { name: "C" },
} as StreamInfo;

const infoOf = (name: string) => ({
  name,
  config: { deliver_subject: `fleet.deliver.${name}` },
  cluster: { name: "C", leader: "a" },
});

/** A cluster that needs `pageTime` ms of one core for a page, and omits what it lacks after 4 s. */
function cluster(
  t: TestContext,
  pageTime: number,
  isDead: (name: string) => boolean = () => false,
  roundTrip = 0,
) {
  const seen = { pages: 0, infos: 0, now: 0 };
  t.mock.method(performance, "now", () => seen.now);
  let open = 0;
  const api = {
    nc: { rtt: () => Promise.resolve(roundTrip) },
    call(subject: string) {
      const name = subject.split(".").at(-1) as string;
      seen.infos++;
      return isDead(name)
        ? Promise.reject(new ApiError(CODES.timeout, "no answer"))
        : Promise.resolve(infoOf(name));
    },
    async callWithRetries(_: string, { offset }: { offset: number }) {
      const [began, names] = [seen.now, NAMES.slice(offset, offset + 256)];
      seen.pages++;
      open++;
      await Promise.resolve();
      const time = open * pageTime;
      await Promise.resolve();
      open--;
      const missing = names.filter((name) => time > 4000 || isDead(name));
      seen.now = Math.max(seen.now, began + roundTrip + (missing.length > 0 ? 4000 : time));
      const consumers = names.filter((name) => !missing.includes(name)).map(infoOf);
      return { total: NAMES.length, consumers, missing };
    },
  };
  return { api: api as unknown as JetStreamApi, seen };
}

test("a busy cluster gets no more pages at once than it can finish", async (t) => {
  const [{ api }, gaps] = [cluster(t, 500), [] as string[]];
  equal((await readConsumers(api, STREAM, gaps)).size, NAMES.length);
  deepEqual(gaps, []);
});

test("a long round trip does not count as a busy cluster", async (t) => {
  const { api, seen } = cluster(t, 20, undefined, 2000);
  await readConsumers(api, STREAM, []);
  equal(seen.now, 3 * 2000 + seen.pages * 20);
});

test("a single server gets the most pages at once", async (t) => {
  const { api, seen } = cluster(t, 50, undefined, 2000);
  await readConsumers(api, { ...STREAM, cluster: {} }, []);
  equal(seen.now, 2 * 2000 + seen.pages * 50);
});

test("a dead member delays the list by few waits", async (t) => {
  const { api, seen } = cluster(t, 20, (name) => name.endsWith("3"));
  await readConsumers(api, STREAM, []);
  equal(seen.now, 3 * 4000);
});

test("a member that the stream shows as dead costs no wait for a small first round", async (t) => {
  const { api, seen } = cluster(t, 20, (name) => name.endsWith("3"));
  const replicas = [{ name: "b", active: 60e9 }];
  await readConsumers(api, { ...STREAM, cluster: { name: "C", leader: "a", replicas } }, []);
  equal(seen.now, 2 * 4000);
});

test("a group is read without the other consumers", async (t) => {
  const { api, seen } = cluster(t, 20);
  equal((await readSomeConsumers(api, STREAM, NAMES.slice(0, 300))).size, 300);
  deepEqual([seen.infos, seen.pages], [300, 0]);
});

test("no call waits for a member that the stream shows as dead", async (t) => {
  const { api, seen } = cluster(t, 20, (name) => name.endsWith("3"));
  const replicas = [{ name: "b", active: 60e9 }];
  const stream = { ...STREAM, cluster: { name: "C", leader: "a", replicas } };
  const found = await readSomeConsumers(api, stream, NAMES.slice(0, 300));
  deepEqual([found.get("pump-2")?.name, found.get("pump-3"), seen.infos], ["pump-2", null, 0]);
});

test("after a call without an answer, the pages decide", async (t) => {
  const { api, seen } = cluster(t, 20, (name) => name.endsWith("3"));
  const found = await readSomeConsumers(api, STREAM, NAMES.slice(0, 9000));
  deepEqual([found.get("pump-2")?.name, found.get("pump-3")], ["pump-2", null]);
  ok(seen.infos < 2000);
});
