/** Rows about the process itself: connections that idle, or come and go, and how long it takes to start. */

/** @typedef {import("./row.mjs").Row} Row */

const CONNECTIONS = 10_000;

/** @type {Row[]} */
export const processRows = [
  {
    name: `${CONNECTIONS} idle connections`,
    metrics: {
      kilobytesEach: {
        label: `${CONNECTIONS} idle connections: memory each`,
        unit: "KB",
        better: "lower",
        below: 12,
      },
      connectionsPerSecond: {
        label: `${CONNECTIONS} idle connections: accepted`,
        unit: "conns/s",
        better: "higher",
      },
    },
    run: async ({ start, load, quick }) => {
      const { port, pid } = await start("max_connections: 20000");
      const connections = quick ? 500 : CONNECTIONS;
      return load("connections", { port, pid, connections, settleSeconds: quick ? 0.5 : 3 });
    },
  },
  {
    name: "clients that come and go",
    metrics: {
      rate: {
        label: "connect, subscribe, publish to 20 new subjects, leave",
        unit: "clients/s",
        better: "higher",
        atLeast: 1,
      },
      megabytes: {
        label: "clients that come and go: memory of the process after a minute",
        unit: "MB",
        better: "lower",
        below: 120,
      },
    },
    run: async ({ side, start, load, quick }) => {
      const { port, pid } = await start("");
      const visit = (/** @type {number} */ seconds) =>
        load("visitors", { port, pid, seconds: quick ? 0.3 : seconds, atATime: 16 });
      const first = await visit(10);
      // With the two warm-ups, this completes the minute of Frond's memory target.
      const later = side.name === "nats-server" ? {} : await visit(44);
      return { ...first, megabytes: Number(later["megabytes"]) };
    },
  },
  {
    name: "in the program",
    frondOnly: true,
    metrics: {
      rate: {
        label: "in the program: publish and receive",
        unit: "msgs/s",
        better: "higher",
        above: 1_000_000,
      },
      request: { label: "in the program: request", unit: "us", better: "lower", below: 20 },
    },
    run: ({ side, quick, loadInFrondsNode }) =>
      loadInFrondsNode("program", { root: side.root, seconds: quick ? 0.3 : 3 }),
  },
  {
    name: "a filter of a leaf link",
    frondOnly: true,
    metrics: {
      without: { label: "in the program: across a leaf link", unit: "msgs/s", better: "higher" },
      with: {
        label: "in the program: across a leaf link with a filter",
        unit: "msgs/s",
        better: "higher",
      },
    },
    run: ({ side, quick, loadInFrondsNode }) =>
      loadInFrondsNode("filter", { root: side.root, seconds: quick ? 0.3 : 3 }),
  },
  {
    name: "start in-process",
    frondOnly: true,
    metrics: {
      ms: { label: "start in-process", unit: "ms", better: "lower", below: 5 },
      firstMs: { label: "start in-process: the first of a process", unit: "ms", better: "lower" },
    },
    run: ({ side, loadInFrondsNode, quick }) =>
      loadInFrondsNode("in-process", { root: side.root, starts: quick ? 5 : 50 }),
  },
];
