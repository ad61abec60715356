/** The row for what monitoring costs the messages of a busy server. */
import { freePort } from "../lib/servers.mjs";

const SCRAPE = "metrics scrape";
const LABEL = `${SCRAPE}, 10,000 connections and 1,000 links`;

/** @type {import("./row.mjs").Row[]} */
export const monitoringRows = [
  {
    name: SCRAPE,
    frondOnly: true,
    metrics: {
      delayMs: { label: `${LABEL}: longest delay`, unit: "ms", better: "lower", below: 5 },
      worstDelayMs: { label: `${LABEL}: worst of 20 scrapes`, unit: "ms", better: "lower" },
      scrapeMs: { label: `${LABEL}: duration`, unit: "ms", better: "lower" },
    },
    run: async ({ start, load, quick }) => {
      const [leafPort, httpPort] = [await freePort(), await freePort()];
      const { port } = await start(`http: "127.0.0.1:${httpPort}"
        leafnodes { host: 127.0.0.1, port: ${leafPort}, compression: off }`);
      const size = quick
        ? { connections: 200, leaves: 20, scrapes: 3, pauseMs: 20 }
        : { connections: 10_000, leaves: 1000, scrapes: 20, pauseMs: 300 };
      return load("scrape", { port, leafPort, httpPort, ...size });
    },
  },
];
