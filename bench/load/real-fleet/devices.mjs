/** A process with some of a fleet's devices, behind a proxy that adds the round trip. It runs the steps that `phases.mjs` sends. */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { readArchive } from "../../../dist/src/office/setup/archive.js";
import { startServer } from "../../../dist/src/server/index.js";
import { FaultProxy } from "../../../dist/src/testing/index.js";

/**
 * @typedef {Awaited<ReturnType<typeof startServer>>} Device
 * @typedef {{ dir: string, names: string[], leafPort: number, roundTrip: number, isAway?: boolean, hosts?: string[] }} Share
 *   `hosts`: each device knows all of these, and each has its own proxy
 * @typedef {typeof STEPS} Steps
 */

/** @type {Device[]} */
const devices = [];
/** By host. @type {Map<string, FaultProxy>} */
const proxies = new Map();
const steady = { isOn: false, readings: 0 };

/** The devices share a machine, so they open no ports. @param {Share} share @param {string} name */
async function startDevice({ dir }, name) {
  const { files } = await readArchive(join(dir, "acme/devices", `${name}.tar`));
  const urls = JSON.stringify([...proxies.values()].map(({ port }) => `tls://localhost:${port}`));
  for (const [file, text] of Object.entries(files)) {
    const path = join(dir, name, file);
    mkdirSync(dirname(path), { recursive: true });
    const local = text
      .replaceAll(/^(listen|http|mqtt)\b.*/gm, "")
      .replace('store_dir: "data"', `store_dir: ${JSON.stringify(join(dir, name, "data"))}`)
      .replace(/urls: .*/, `urls: ${urls}, ignore_discovered_servers: true`);
    writeFileSync(path, local);
  }
  // In a shared state folder, each start would read the records of all other devices.
  process.env["STATE_DIRECTORY"] = join(dir, name);
  return startServer({ configFile: join(dir, name, "server.conf"), port: null });
}

/** @param {Device} device */
const linked = (device) => device.ready({ links: true, timeout: 300_000 });
/** @param {Device} device @param {"enable" | "disable"} action */
const setLink = ({ remotes }, action) => remotes[action](Number(remotes.list()[0]?.id));
/** @param {Device} device @param {string | number} [name] */
const publish = (device, name = "level") =>
  device.publish(`tank.${name}`, (100 * Math.random()).toFixed(2));

/** @param {Device} device */
function reconnect(device) {
  setLink(device, "disable");
  setLink(device, "enable");
  return linked(device);
}

/** Gives each device its turn, evenly over this time. @param {number} ms @param {(device: Device) => unknown} act */
async function inTurn(ms, act, chosen = devices) {
  const turns = chosen.map((device, i) => sleep((i * ms) / chosen.length, device).then(act));
  await Promise.all([sleep(ms), ...turns]);
}

/** Publishes on 20 subjects, at intervals that vary by a tenth. @param {Device} device @param {number} ms */
async function keepReading(device, ms) {
  await sleep(ms * Math.random());
  while (steady.isOn) {
    publish(device, steady.readings++ % 20);
    await sleep(ms * (0.9 + 0.2 * Math.random()));
  }
}

/** @template T @param {Iterable<T>} all @param {(one: T) => number} valueOf */
const sum = (all, valueOf) => [...all].reduce((total, one) => total + valueOf(one), 0);

const STEPS = {
  /** @param {Share} share */
  async start(share) {
    const line = { port: share.leafPort, delay: share.roundTrip / 2, passGossip: true };
    for (const host of share.hosts ?? ["127.0.0.1"])
      proxies.set(host, await FaultProxy.start({ ...line, host }));
    for (const proxy of proxies.values()) proxy.refuse(share.isAway === true);
    for (const name of share.names) devices.push(await startDevice(share, name));
    if (share.isAway) return;
    await Promise.all(devices.map(linked));
    if (sum(proxies.values(), ({ open }) => open) < devices.length)
      throw new Error("some devices have bypassed the proxy");
  },
  bytesDown: () => sum(proxies.values(), ({ bytesDown }) => bytesDown),
  /** @param {{ ms: number, count: number }} pace */
  reconnect: ({ ms, count }) => inTurn(ms, reconnect, devices.slice(0, count)),
  /** Each device publishes one reading. @param {number} ms */
  read: (ms) => inTurn(ms, publish),
  /** @param {number} ms */
  keepReading(ms) {
    steady.isOn = true;
    for (const device of devices) void keepReading(device, ms);
    return 0;
  },
  readings: () => steady.readings,
  stopReading() {
    steady.isOn = false;
    return steady.readings;
  },
  /** @param {number} readings */
  async leave(readings) {
    for (const device of devices) {
      setLink(device, "disable");
      for (let i = 0; i < readings; i++) publish(device);
      await device.flush();
    }
  },
  /** Like `leave`, for devices that have started away. @param {{ backlog: number, subjects: number }} shape */
  async store({ backlog, subjects }) {
    for (const device of devices) {
      setLink(device, "disable");
      for (let i = 0; i < backlog; i++) publish(device, i % subjects);
      await device.flush();
    }
    for (const proxy of proxies.values()) proxy.refuse(false);
  },
  /** @param {number} ms */
  comeBack: (ms) =>
    inTurn(ms, (device) => {
      setLink(device, "enable");
      return linked(device);
    }),
  /** Like `comeBack`, but it does not wait for the links. @param {number} ms */
  setOut: (ms) => void inTurn(ms, (device) => setLink(device, "enable")),
  /** The host's server has ended, so its address must refuse connections. @param {string} host */
  lose: (host) => proxies.get(host)?.close(),
  /** For each device, since when it has a link to this host, or 0. @param {string} host */
  linkedAt: (host) =>
    devices
      .flatMap(({ remotes }) => remotes.list())
      .map(({ state, url, since }) =>
        state === "up" && url.endsWith(`:${proxies.get(host)?.port}`) ? since : 0,
      ),
  waiting: () =>
    sum(
      devices.flatMap(({ spools }) => spools),
      ({ msgs }) => msgs,
    ),
  drain: () => inTurn(0, (device) => device.drainSpools()),
};

process.on("disconnect", () => process.exit());
process.on("message", async (/** @type {[keyof Steps, never]} */ [step, argument]) => {
  process.send?.((await STEPS[step](argument)) ?? 0);
});
