/**
 * Measures the costs of `frond.confine`: `node bench/confinement.mjs [reading|camera]`.
 * A hub without the setting and one with it get the same bursts at the same time, so the machine need not be quiet.
 * The links have neither TLS nor compression, which makes a reading as cheap as it can be.
 */
import { mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { connect as dial } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "@nats-io/transport-node";
import { devicePermissions } from "../dist/src/fleet/contract/names.js";
import { bytesWritten, exactCpuSeconds } from "./lib/processes.mjs";
import { freePort, frondSide, startServer } from "./lib/servers.mjs";
import { summarize } from "./lib/statistics.mjs";

const NAMES = Array.from({ length: 50 }, (_, i) => `pump-${i}`);
const READING = '{"published":"2027-01-01T00:00:00.000Z","value":4.2}';
const LONG_READING = READING.padEnd(1000);
const [SENSORS, STREAM_BYTES] = [20, 2 ** 26];

/**
 * A leaf link. Its function publishes a burst, and resolves when the stream has acknowledged all of it.
 * @param {number} port
 * @param {string} name
 */
function openLink(port, name) {
  const socket = dial({ port, host: "127.0.0.1", noDelay: true }).setEncoding("latin1").unref();
  const login = { user: name, pass: "p", name, headers: true };
  socket.write(`CONNECT ${JSON.stringify(login)}\r\nLS+ _INBOX.${name}.>\r\n`);
  let [seq, tail] = [0, ""];
  /** @type {((value?: unknown) => void) | undefined} */
  let done;
  socket.on("data", (chunk) => {
    const text = tail + String(chunk);
    tail = text.slice(text.lastIndexOf("\n") + 1);
    if (/"error"|-ERR/.test(text)) throw new Error(text);
    socket.write("PONG\r\n".repeat(text.split("PING\r\n").length - 1));
    if (text.includes(`~0123456789.${seq} `)) done?.();
  });
  return (/** @type {number} */ count, payload = READING) => {
    const frames = Array.from({ length: count }, () => {
      const header = `NATS/1.0\r\nNats-Msg-Id: ${name}-${++seq}\r\n\r\n`;
      const subjects = `telemetry.${name}.sensor.${seq % SENSORS} _INBOX.${name}.~0123456789.${seq}`;
      return `HMSG ${subjects} ${header.length} ${header.length + payload.length}\r\n${header}${payload}\r\n`;
    });
    socket.write(frames.join(""));
    return new Promise((resolve) => void (done = resolve));
  };
}

/** @param {string} confine */
async function startHub(confine) {
  const [dir, port] = [mkdtempSync(join(tmpdir(), "frond-bench-confine-")), await freePort()];
  const users = NAMES.map((user) => ({
    user,
    password: "p",
    permissions: devicePermissions(user),
  }));
  const server = await startServer(
    frondSide(process.execPath, []),
    `jetstream { store_dir: ${JSON.stringify(dir)} }, server_metadata { "frond.confine": "${confine}" }
    leafnodes { listen: "127.0.0.1:${port}", compression: off, isolate: true, authorization { timeout: 120 } }
    authorization { timeout: 60, users: ${JSON.stringify([...users, { user: "office", password: "p" }])} }`,
  );
  const nc = await connect({ servers: `127.0.0.1:${server.port}`, user: "office", pass: "p" });
  const config = { name: "READINGS", subjects: ["telemetry.>"], max_bytes: STREAM_BYTES };
  await nc.request("$JS.API.STREAM.CREATE.READINGS", JSON.stringify(config), { timeout: 60_000 });
  await nc.close();
  const links = NAMES.map((name) => openLink(port, name));
  return {
    links,
    readings: (/** @type {number} */ count, payload = READING) =>
      Promise.all(links.map((send) => send(count, payload))),
    usage: () => ({ cpu: exactCpuSeconds(server.pid), written: bytesWritten(server.pid) }),
    disk: () =>
      readdirSync(dir, { recursive: true, encoding: "utf8" }).reduce(
        (sum, path) => sum + (statSync(join(dir, path), { throwIfNoEntry: false })?.size ?? 0),
        0,
      ),
    stop: () => server.stop().then(() => rmSync(dir, { recursive: true })),
  };
}

/** @typedef {[turns: number, turn: (hub: Awaited<ReturnType<typeof startHub>>) => Promise<unknown>]} Phase */

/** @type {Record<string, { rounds: number, before: Phase, measured: Phase }>} */
const TRIALS = {
  reading: {
    rounds: 3,
    before: [10, (hub) => hub.readings(100)],
    measured: [16, (hub) => hub.readings(100)],
  },
  // The stream is full of readings. Then a camera sends three times its size, among further readings.
  camera: {
    rounds: 3,
    before: [15, (hub) => hub.readings(80, LONG_READING)],
    measured: [
      200,
      (hub) => hub.readings(1, LONG_READING).then(() => hub.links[0]?.(10, "x".repeat(100_000))),
    ],
  },
};

/** @param {(typeof TRIALS)[string]} trial */
async function round({ before, measured }) {
  const hubs = await Promise.all(["off", "telemetry.*.>"].map(startHub));
  const run = async (/** @type {Phase} */ [turns, turn]) => {
    const sides = hubs.map((hub) => ({ hub, start: hub.usage(), disk: 0 }));
    for (let n = 0; n < turns; n++) {
      await Promise.all((n % 2 === 0 ? hubs : hubs.toReversed()).map(turn));
      for (const side of sides) side.disk = Math.max(side.disk, side.hub.disk());
    }
    return sides.map(({ hub, start, disk }) => ({
      "CPU seconds": hub.usage().cpu - start.cpu,
      "MB written": (hub.usage().written - start.written) / 1e6,
      "peak disk / max_bytes": disk / STREAM_BYTES,
    }));
  };
  try {
    await run([1, (hub) => hub.readings(1)]);
    await run(before);
    return await run(measured);
  } finally {
    await Promise.all(hubs.map((hub) => hub.stop()));
  }
}

/** @param {number[]} values */
function shown(values) {
  const summary = summarize(values);
  return `${summary?.median.toFixed(3)} (${summary?.least.toFixed(3)} to ${summary?.most.toFixed(3)})`;
}

for (const [name, trial] of Object.entries(TRIALS)) {
  if (!name.includes(process.argv[2] ?? "")) continue;
  /** @type {Record<string, number>[][]} */
  const rounds = [];
  while (rounds.length < trial.rounds) {
    rounds.push(await round(trial));
    console.error(name, JSON.stringify(rounds.at(-1)));
  }
  for (const key of Object.keys(rounds[0]?.[0] ?? {})) {
    const [off = [], on = []] = [0, 1].map((side) => rounds.map((one) => Number(one[side]?.[key])));
    const ratios = on.map((value, i) => value / Number(off[i]));
    console.log(`${name}, ${key}: off ${shown(off)}, on ${shown(on)}, ratio ${shown(ratios)}`);
  }
}
