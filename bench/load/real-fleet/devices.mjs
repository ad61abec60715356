/** A process with some of a fleet's devices, behind a proxy that adds the round trip. It runs the steps that `phases.mjs` sends. */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { readArchive } from "../../../dist/src/office/setup/archive.js";
import { startServer } from "../../../dist/src/server/index.js";
import { FaultProxy } from "../../../dist/src/testing/index.js";

/**
 * @typedef {Awaited<ReturnType<typeof startServer>>} Device
 * @typedef {{ dir: string, names: string[], leafPort: number, roundTrip: number, isAway?: boolean }} Share
 * @typedef {typeof STEPS} Steps
 */

/** @type {Device[]} */
const devices = [];
/** @type {FaultProxy} */
let proxy;
const steady = { isOn: false, readings: 0 };

/** The devices share a machine, so they open no ports. @param {Share} share @param {string} name */
async function startDevice({ dir, leafPort }, name) {
  const { files } = await readArchive(join(dir, "acme/devices", `${name}.tar`));
  for (const [file, text] of Object.entries(files)) {
    const path = join(dir, name, file);
    mkdirSync(dirname(path), { recursive: true });
    const local = text
      .replaceAll(/^(listen|http|mqtt)\b.*/gm, "")
      .replace('store_dir: "data"', `store_dir: ${JSON.stringify(join(dir, name, "data"))}`)
      .replace(`:${leafPort}"]`, `:${proxy.port}"], ignore_discovered_servers: true`);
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

const STEPS = {
  /** @param {Share} share */
  async start(share) {
    proxy = await FaultProxy.start({
      port: share.leafPort,
      delay: share.roundTrip / 2,
      passGossip: true,
    });
    proxy.refuse(share.isAway === true);
    for (const name of share.names) devices.push(await startDevice(share, name));
    if (share.isAway) return;
    await Promise.all(devices.map(linked));
    if (proxy.open < devices.length) throw new Error("some devices have bypassed the proxy");
  },
  bytesDown: () => proxy.bytesDown,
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
    proxy.refuse(false);
  },
  /** @param {number} ms */
  comeBack: (ms) =>
    inTurn(ms, (device) => {
      setLink(device, "enable");
      return linked(device);
    }),
  drain: () => inTurn(0, (device) => device.drainSpools()),
};

process.on("disconnect", () => process.exit());
process.on("message", async (/** @type {[keyof Steps, never]} */ [step, argument]) => {
  process.send?.((await STEPS[step](argument)) ?? 0);
});
