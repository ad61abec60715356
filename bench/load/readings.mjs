/**
 * Devices as raw TLS leaf connections. Each logs in, and then writes one reading at a time with a
 * `Nats-Msg-Id`, which a file stream at the hub acknowledges. Answers with the hub's CPU time.
 */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { connect as connectTls, createSecureContext } from "node:tls";
import { exactCpuSeconds } from "../lib/processes.mjs";
import { JetStreamClient } from "./jetstream/client.mjs";
import { frameOf, Traffic } from "./traffic.mjs";

/**
 * @typedef {{ leafPort: number, clientPort: number, pid: number, ca: string, devices: number,
 *   perSecond: number, seconds: number, warmupSeconds: number }} Job
 */

const CONCURRENT_LOGINS = 50;
const STUCK_MS = 20_000;
/** After a late timer, the generator catches up by this many readings at most. */
const MAX_AT_ONCE = 6;

let acknowledged = 0;

/**
 * @param {Job} job
 * @param {import("node:tls").SecureContext} secureContext
 * @param {string} name
 */
async function logIn({ leafPort }, secureContext, name) {
  const plain = connect({ port: leafPort, host: "127.0.0.1", noDelay: true });
  await once(plain, "data");
  const socket = connectTls({ socket: plain, host: "127.0.0.1", secureContext });
  await once(socket, "secureConnect");
  const fields = { name, server_id: `BENCH${name}`, version: "2.15.4", headers: true };
  const hello = { ...fields, cluster: name, remote_account: "$G", user: name, pass: "p" };
  const interest = `LS+ $LDS.${name}\r\nLS+ commands.${name}.>\r\nLS+ _INBOX.${name}.*\r\n`;
  socket.write(`CONNECT ${JSON.stringify(hello)}\r\n${interest}PING\r\n`);
  let rest = "";
  socket.setEncoding("latin1").on("data", (chunk) => {
    const lines = (rest + String(chunk)).split("\r\n");
    rest = lines.pop() ?? "";
    for (const line of lines) {
      if (line === "PING") socket.write("PONG\r\n");
      else if (line === "PONG") socket.emit("pong");
      else if (/^\{"stream":"READINGS", ?"seq": ?\d+\}$/.test(line)) acknowledged++;
      else if (/^(-ERR|\{)/.test(line)) throw new Error(`the hub said: ${line}`);
    }
  });
  await once(socket, "pong");
  return socket;
}

/**
 * @param {Job} job
 * @returns {Promise<Record<string, number>>}
 */
export async function run(job) {
  const admin = await JetStreamClient.open(job.clientPort);
  await admin.api("STREAM.CREATE.READINGS", { name: "READINGS", subjects: ["telemetry.>"] });
  const secureContext = createSecureContext({ ca: readFileSync(job.ca) });
  /** @type {import("node:tls").TLSSocket[]} */
  const devices = [];
  let next = 0;
  const beforeLogins = exactCpuSeconds(job.pid);
  const logInRest = async () => {
    for (let i; (i = next++) < job.devices;) devices[i] = await logIn(job, secureContext, `d${i}`);
  };
  await Promise.all(Array.from({ length: CONCURRENT_LOGINS }, logInRest));
  const loginMicros = (1e6 * (exactCpuSeconds(job.pid) - beforeLogins)) / job.devices;

  const traffic = new Traffic({});
  let sent = 0;
  const publish = () => {
    const i = sent++ % job.devices;
    const reading = {
      subject: `telemetry.d${i}.reading`,
      headers: `NATS/1.0\r\nNats-Msg-Id: 5tQ2kfVn7uZs-d${i}-${sent}\r\n\r\n`,
      payload: traffic.next().payload,
    };
    // A leaf link's frame is `HMSG` where a client's is `HPUB`.
    devices[i]?.write(frameOf(reading, "MSG", `_INBOX.d${i}.${sent}`));
  };
  /** @param {number} seconds */
  const publishFor = async (seconds) => {
    const [began, first] = [performance.now(), sent];
    for (let elapsed = 0; elapsed < 1000 * seconds; elapsed = performance.now() - began) {
      const due = first + (elapsed * job.perSecond) / 1000 - sent;
      for (let left = Math.min(due + 1, MAX_AT_ONCE); left >= 1; left--) publish();
      await sleep(1);
    }
    const isComplete = () => acknowledged >= sent;
    while (!isComplete() && performance.now() - began < 1000 * seconds + STUCK_MS) await sleep(5);
    if (!isComplete()) throw new Error(`${acknowledged} of ${sent} readings were acknowledged`);
    return sent - first;
  };
  await publishFor(job.warmupSeconds);
  const before = exactCpuSeconds(job.pid);
  const count = await publishFor(job.seconds);
  const cpuMicros = (1e6 * (exactCpuSeconds(job.pid) - before)) / count;
  const { state } = await admin.api("STREAM.INFO.READINGS");
  if (state.messages !== sent) throw new Error(`the stream has ${state.messages} of ${sent}`);
  return { cpuMicros, loginMicros, rate: count / job.seconds };
}
