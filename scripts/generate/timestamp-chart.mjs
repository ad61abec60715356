/**
 * Draws docs/links/timestamp.svg from a real run of one minute. Two leaf nodes get the same readings and
 * lose their links for half of it. Only one has `timestamp: json`. The chart shows the hub's stream.
 *
 * `node scripts/generate/timestamp-chart.mjs`, after a build.
 */
import { writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { jetstreamManager } from "@nats-io/jetstream";
import { startServer } from "frond";

const [SECONDS, CUT_AT, RESTORED_AT] = [60, 15, 45];
const [WIDTH, HEIGHT, MARGIN, TOP] = [300, 100, 24, 30];

/** @typedef {{ second: number, value: number }} Point */

/**
 * Resolves with the stored readings, at the best time that a reader of the stream has.
 * @param {"off" | "json"} timestamp
 * @returns {Promise<Point[]>}
 */
async function measure(timestamp) {
  const hub = await startServer({
    streamsInMemory: true,
    jetstream: true,
    leafnodes: { host: "127.0.0.1", port: -1 },
  });
  const { streams } = await jetstreamManager(await hub.connect());
  await streams.add({ name: "READINGS", subjects: ["level"] });
  const leaf = await startServer({
    leafnodes: {
      remotes: [
        {
          url: hub.leafUrl,
          spool: { subjects: ["level"], store: "memory", confirm: "stream", timestamp },
        },
      ],
    },
  });
  await leaf.ready({ links: true });
  const [id, start] = [leaf.remotes.list()[0]?.id ?? 0, Date.now()];
  for (let second = 0; second <= SECONDS; second++) {
    await sleep(Math.max(0, start + 1000 * second - Date.now()));
    if (second === CUT_AT) leaf.remotes.disable(id);
    if (second === RESTORED_AT) leaf.remotes.enable(id);
    leaf.publish("level", (0.5 + 0.4 * Math.sin(second / 4)).toFixed(3));
  }
  await leaf.drainSpools();
  const points = [];
  for (let seq = 1; seq <= SECONDS + 1; seq++) {
    const message = await streams.getMessage("READINGS", { seq });
    if (message === null) throw new Error(`reading ${seq} is missing`);
    /** @type {{ time: string, value: number }} */
    const { time, value } =
      timestamp === "json" ? message.json() : { time: message.timestamp, value: message.json() };
    points.push({ second: (Date.parse(time) - start) / 1000, value });
  }
  await Promise.all([leaf.stop(), hub.stop()]);
  return points;
}

/** @param {string} title @param {Point[]} points @param {number} left @param {string} colour */
function panel(title, points, left, colour) {
  const x = (/** @type {number} */ second) => ((WIDTH * second) / SECONDS).toFixed(1);
  const y = (/** @type {number} */ value) => (HEIGHT * (1 - value)).toFixed(1);
  const dots = points.map(
    ({ second, value }) => `<circle cx="${x(second)}" cy="${y(value)}" r="2"/>`,
  );
  const ticks = [0, CUT_AT, RESTORED_AT, SECONDS].map(
    (second) => `<text x="${x(second)}" y="${HEIGHT + 16}">${second} s</text>`,
  );
  return `<g transform="translate(${left} ${TOP})">
<text x="${WIDTH / 2}" y="-10" font-weight="bold">${title}</text>
<rect x="${x(CUT_AT)}" width="${x(RESTORED_AT - CUT_AT)}" height="${HEIGHT}" fill="#eee"/>
<text x="${WIDTH / 2}" y="${HEIGHT + 16}">link down</text>
<path d="M0 ${HEIGHT}H${WIDTH}" stroke="#888"/>${ticks.join("")}
<g fill="${colour}">${dots.join("")}</g>
</g>`;
}

const [arrivals, publishes] = await Promise.all([measure("off"), measure("json")]);
writeFileSync(
  new URL("../../docs/links/timestamp.svg", import.meta.url),
  `<svg xmlns="http://www.w3.org/2000/svg" width="${2 * WIDTH + 4 * MARGIN}" height="${TOP + HEIGHT + MARGIN}" font-family="sans-serif" font-size="12" text-anchor="middle" fill="#333">
<rect width="100%" height="100%" fill="#fff"/>
${panel("Without timestamp: time of arrival", arrivals, MARGIN, "#b45309")}
${panel("timestamp: json", publishes, WIDTH + 3 * MARGIN, "#15803d")}
</svg>
`,
);
