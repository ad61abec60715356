/** Rows for the account service; nats-server has none, so there is nothing beside them. */
import { readFileSync } from "node:fs";
import { performance } from "node:perf_hooks";
import { BenchService } from "../lib/service.mjs";
import { accountWithUser, selfSigned } from "../lib/tokens.mjs";

/** @typedef {import("./row.mjs").Row} Row */

/** The first third or half warms up. */
const PUSHES = 9000;
const AT_ONCE = 16;
/** What a service has to sustain. */
const A_SECOND = 500;
/** Of the pushes beside messages, those between the start of the process that sends these and its end. */
const MEANWHILE = [2 * A_SECOND, 7 * A_SECOND];
const ACCOUNTS = 100_000;
const LOOKUPS = 2000;

/** @param {number[]} times */
const p95 = (times) => times.toSorted((a, b) => a - b)[Math.floor(times.length * 0.95)] ?? 0;

/**
 * Runs all of `work`, so many at a time.
 * @template T
 * @param {readonly T[]} items
 * @param {number} atOnce
 * @param {(item: T) => Promise<unknown>} work
 * @returns {Promise<number[]>} the milliseconds that each took
 */
async function timed(items, atOnce, work) {
  /** @type {number[]} */
  const times = [];
  const left = items.values();
  const worker = async () => {
    for (const item of left) {
      const began = performance.now();
      await work(item);
      times.push(performance.now() - began);
    }
  };
  await Promise.all(Array.from({ length: atOnce }, worker));
  return times;
}

/**
 * Begins so many a second, whatever becomes of those before, and counts from when each was due: who comes while the
 * service is behind has waited as well.
 * @template T
 * @param {readonly T[]} items
 * @param {(item: T) => Promise<unknown>} work
 * @returns {Promise<{ rate: number, times: number[] }>} ended per second, and the milliseconds that each took
 */
async function steady(items, work) {
  const began = performance.now();
  const times = await Promise.all(
    items.map(async (item, i) => {
      const due = began + (i * 1000) / A_SECOND;
      await new Promise((resolve) => setTimeout(resolve, due - performance.now()));
      await work(item);
      return performance.now() - due;
    }),
  );
  return { rate: (items.length / (performance.now() - began)) * 1000, times };
}

/**
 * @param {BenchService} service
 * @returns {(post: { id: string, jwt: string }) => Promise<void>}
 */
const pushTo = (service) => async (post) => {
  const status = await service.ask("POST", `/jwt/v1/accounts/${post.id}`, post.jwt);
  if (status !== 200) throw new Error(`a push was answered with ${status}`);
};

/** @type {Row} */
const pushes = {
  name: "service: pushes",
  frondOnly: true,
  metrics: {
    rate: {
      label: `service: pushes, ${AT_ONCE} at a time`,
      unit: "pushes/s",
      better: "higher",
      above: A_SECOND,
    },
    p95: {
      label: `service: a push, p95, ${A_SECOND} a second`,
      unit: "ms",
      better: "lower",
      below: 20,
    },
  },
  run: async ({ side, quick }) => {
    const service = new BenchService(side);
    try {
      const posts = Array.from({ length: quick ? 300 : PUSHES }, selfSigned);
      await service.start();
      const push = pushTo(service);
      const third = posts.length / 3;
      await timed(posts.slice(0, third), AT_ONCE, push);
      const began = performance.now();
      await timed(posts.slice(third, 2 * third), AT_ONCE, push);
      const rate = (third / (performance.now() - began)) * 1000;
      return { rate, p95: p95((await steady(posts.slice(2 * third), push)).times) };
    } finally {
      await service.stop();
    }
  },
};

/**
 * Pushes beside messages, and those messages beside the pushes.
 * @param {string} messages how many, in words
 * @param {object} load what `throughput` takes
 * @param {{ pushes?: object, p95?: object, kept?: object }} targets
 * @returns {Row}
 */
const beside = (messages, load, targets = {}) => ({
  name: `service: pushes beside ${messages}`,
  frondOnly: true,
  metrics: {
    rate: {
      label: `service: pushes beside ${messages}, ${A_SECOND} a second asked`,
      unit: "pushes/s",
      better: "higher",
      ...targets.pushes,
    },
    p95: {
      label: `service: a push beside ${messages}, p95`,
      unit: "ms",
      better: "lower",
      ...targets.p95,
    },
    kept: {
      label: `service: what the hub keeps of ${messages} beside pushes`,
      unit: "%",
      better: "higher",
      ...targets.kept,
    },
  },
  run: async ({ side, quick, load: generate }) => {
    const service = new BenchService(side);
    try {
      const seconds = quick ? 0.3 : 6;
      const posts = Array.from({ length: quick ? 300 : PUSHES }, selfSigned);
      await service.start();
      const push = pushTo(service);
      const { post, user } = await accountWithUser();
      await push(post);
      const port = service.hubPort;
      const as = { jwt: user };
      const job = {
        publishPort: port,
        subscribePort: port,
        publishAs: as,
        subscribeAs: as,
        seconds,
        ...load,
      };
      const warm = posts.length / 2;
      await timed(posts.slice(0, warm), AT_ONCE, push);
      const alone = await generate("throughput", job);
      // The pushes begin before the messages and end after them.
      const [both, { rate, times }] = await Promise.all([
        generate("throughput", job),
        steady(posts.slice(warm), push),
      ]);
      return {
        rate,
        p95: p95(quick ? times : times.slice(...MEANWHILE)),
        kept: (100 * Number(both["rate"])) / Number(alone["rate"]),
        messagesAlone: Number(alone["rate"]),
      };
    } finally {
      await service.stop();
    }
  },
});

/** A quarter of what nats-server carries on two cores, which leaves both of them time for others. */
const loaded = beside(
  "500,000 messages a second",
  { rate: 500_000 },
  { pushes: { above: A_SECOND * 0.98 }, p95: { below: 20 }, kept: { above: 95 } },
);

/** @type {Row} */
const many = {
  name: "service: 100,000 accounts",
  frondOnly: true,
  metrics: {
    start: {
      label: "service: 100,000 accounts: first answer",
      unit: "ms",
      better: "lower",
      below: 5000,
    },
    lookup: {
      label: "service: 100,000 accounts: a look-up, p95",
      unit: "ms",
      better: "lower",
      below: 2,
    },
    memory: { label: "service: 100,000 accounts: memory", unit: "MB", better: "lower", below: 300 },
  },
  run: async ({ side, quick }) => {
    const service = new BenchService(side);
    try {
      const ids = service.fill(quick ? 1000 : ACCOUNTS);
      const start = await service.start();
      const some = Array.from({ length: LOOKUPS }, (_, i) => ids[(i * 7919) % ids.length] ?? "");
      const times = await timed(some, 1, (id) => service.ask("GET", `/jwt/v1/accounts/${id}`));
      const status = readFileSync(`/proc/${service.pid}/status`, "utf8");
      return {
        start,
        lookup: p95(times),
        memory: Number(/VmRSS:\s+(\d+)/.exec(status)?.[1]) / 1000,
      };
    } finally {
      await service.stop();
    }
  },
};

export const serviceRows = [pushes, loaded, many];
