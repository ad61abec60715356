/** Calculates the manual's planning figures from the recorded run. */
import { isCurrent, lineOf, titled } from "./pages.mjs";

const SECONDS_A_DAY = 24 * 3600;
const DAYS_A_MONTH = 30;
const DAYS_A_YEAR = 365;
const MEMORY_HEADROOM = 1.25;
/** The TCP/IP headers of a segment and of its acknowledgement, as the rows of slow links count them. */
const SEGMENT_HEADER_BYTES = 104;

/** Frond's median. The unit guards the arithmetic. @param {string} label @param {string} unit */
function measured(label, unit) {
  const line = lineOf(label);
  if (line.frond === null || line.unit !== unit) throw new Error(`"${label}" is not in ${unit}`);
  return line.frond.median;
}

/** @param {number} value */
const rounded = (value, digits = 2) =>
  value.toLocaleString("en-US", { maximumSignificantDigits: digits });

/** The usual machine size that has room for a return's peak. @param {string} devices @param {string} label */
function memoryFor(devices, label) {
  const size = 2 ** Math.ceil(Math.log2(measured(label, "MB") * MEMORY_HEADROOM));
  return titled(
    `${size < 1024 ? `${size} MB` : `${size / 1024} GB`} for ${devices} devices`,
    label,
  );
}

export function capacityCells() {
  const small = "1,000 real devices: hub's peak memory";
  const cpu = "running hub, 200 devices: CPU for a reading";
  const memory = [
    ...(isCurrent(small) ? [memoryFor("1,000", small)] : []),
    memoryFor("10,000", "10,000 imitated devices: hub's peak memory"),
  ];
  return [
    ["Resource", "One hub takes", "Source"],
    [
      "Devices",
      "10,000. No larger fleet has been tried on one hub.",
      "[Their return](#a-return-of-10000-devices)",
    ],
    [
      "Live readings",
      titled(`About ${rounded(1e6 / measured(cpu, "us"))} a second, with the core fully busy`, cpu),
      "[The CPU time for a reading](#a-running-hub-and-its-disk)",
    ],
    ["Memory", memory.join(", and "), "The peak of a return, with headroom"],
  ];
}

export function yearlyWritesText() {
  const bytes = measured("running hub, 200 devices: written for a reading", "B");
  const terabytes = (200 * bytes * SECONDS_A_DAY * DAYS_A_YEAR) / 1e12;
  return `For these 200 devices, Frond writes ${rounded(terabytes)} TB in a year.`;
}

/** One reading a minute, idle pings and ten reconnects a day. */
export function monthCells() {
  const reading = measured("spool or sourcing, one in 5 s: bytes", "B") + 2 * SEGMENT_HEADER_BYTES;
  const idleDay = 1000 * measured("slow link, idle day: nats-server hub", "KB");
  const reconnect = measured("slow link, reconnect: nats-server hub", "B");
  const items = [
    { name: "Readings and their acknowledgements", count: DAYS_A_MONTH * 24 * 60, each: reading },
    { name: "Days of pings at the default interval", count: DAYS_A_MONTH, each: idleDay },
    { name: "Ten reconnects a day", count: DAYS_A_MONTH * 10, each: reconnect },
  ];
  const megabytes = (/** @type {number} */ bytes) => `${rounded(bytes / 1e6)} MB`;
  const total = items.reduce((sum, { count, each }) => sum + count * each, 0);
  return [
    ["Traffic", "Calculation", "A month"],
    ...items.map(({ name, count, each }) => [
      name,
      `${count.toLocaleString("en-US")} × ${rounded(each, 3)} B`,
      megabytes(count * each),
    ]),
    ["**Total**", "", `**${megabytes(total)}**`],
  ];
}

export function monthText() {
  const label = "slow link, spooled reading into a stream, 60 ms RTT, linger 5s: nats-server hub";
  const gigabytes = (20 * measured(label, "B") * SECONDS_A_DAY * DAYS_A_MONTH) / 1e9;
  return (
    "A reading costs the bytes for [one in 5 s](../reference/performance.md#a-spool-or-a-sourced-stream), " +
    `plus ${SEGMENT_HEADER_BYTES} B of headers in each direction. Frequent readings cost less with \`linger\`: ` +
    `20 a second with \`linger: 5s\` take ${rounded(gigabytes)} GB a month.`
  );
}
