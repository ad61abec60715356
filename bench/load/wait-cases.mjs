/**
 * What one account (or the operator's monitoring) asks of a server while another account's client sends PINGs. Every
 * request here costs more the more subscriptions or connections there are.
 */
import { openClient, RawClient } from "./raw-client.mjs";

/**
 * @typedef {{ port: number, monitor: number, leaf: number, client: import("./raw-client.mjs").RawClient,
 *   system: import("./raw-client.mjs").RawClient }} Scene
 * @typedef {{ name: string, run: (scene: Scene) => Promise<void> }} Wait
 */

export const SUBSCRIPTIONS = 60_000;
const REQUESTS = 120_000;
const LOGIN = { user: "a", pass: "a" };

/** @param {number} count */
export function manySubscriptions(count, prefix = "many") {
  const lines = [];
  for (let i = 0; i < count; i++) lines.push(`SUB ${prefix}.${i} ${i + 1}\r\n`);
  return lines.join("");
}

/**
 * @param {string} subject
 * @param {object} body
 * @param {number} times
 * @param {"client" | "system"} who
 * @returns {Wait}
 */
function request(subject, body, times, who = "client", header = "") {
  const text = JSON.stringify(body);
  return {
    name: `${times} x ${subject} ${text}${header === "" ? "" : ` (${header})`}`,
    async run(scene) {
      const asker = scene[who];
      await asker.exchange("SUB _INBOX.w.* w\r\n");
      let answers = 0;
      let rest = "";
      const all = new Promise((resolve) => {
        asker.onChunk = (chunk) => {
          const found = rest + chunk.toString("latin1");
          answers += found.split("MSG _INBOX.w.").length - 1;
          rest = found.endsWith("MSG _INBOX.w.") ? "" : found.slice(-12);
          if (answers >= times) resolve(null);
        };
      });
      let lines = "";
      for (let i = 0; i < times; i++) {
        const head = header === "" ? "" : `NATS/1.0\r\n${header}\r\n\r\n`;
        lines +=
          head === ""
            ? `PUB ${subject} _INBOX.w.${i} ${text.length}\r\n${text}\r\n`
            : `HPUB ${subject} _INBOX.w.${i} ${head.length} ${head.length + text.length}\r\n${head}${text}\r\n`;
      }
      asker.socket.write(lines);
      await Promise.race([all, new Promise((resolve) => setTimeout(resolve, 15_000))]);
      if (answers < times) console.log(`   only ${answers} answers`);
      asker.onChunk = () => {};
      await asker.exchange("UNSUB w\r\n");
    },
  };
}

/** @param {string} path @returns {Wait} */
function http(path, times = 1) {
  return {
    name: `${times} x ${path}`,
    async run({ monitor }) {
      const one = async () => {
        const response = await fetch(`http://127.0.0.1:${monitor}${path}`);
        await response.arrayBuffer();
      };
      await Promise.all(Array.from({ length: times }, one));
    },
  };
}

const ACCOUNT = "$SYS.REQ.ACCOUNT.PING";
const SERVER = "$SYS.REQ.SERVER.PING";

/** @type {readonly Wait[]} */
export const WAITS = [
  { name: "nothing", run: () => new Promise((resolve) => setTimeout(resolve, 300)) },
  request(`${ACCOUNT}.CONNZ`, { filter_subject: "nope.x" }, 60),
  request(`${ACCOUNT}.CONNZ`, { filter_subject: "nope.*" }, 60),
  request(`${ACCOUNT}.CONNZ`, { subscriptions: true, limit: 1 }, 60),
  request(`${ACCOUNT}.CONNZ`, { subscriptions_detail: true, limit: 1 }, 10),
  request(`${ACCOUNT}.CONNZ`, { subscriptions: true }, 10, "client", "Accept-Encoding: gzip"),
  request(`${ACCOUNT}.CONNZ`, { subscriptions: true }, 10, "client", "Accept-Encoding: snappy"),
  request("$SYS.REQ.ACCOUNT.A.SUBSZ", { limit: 1 }, 10, "system"),
  request("$SYS.REQ.ACCOUNT.A.SUBSZ", { test: "nope.x" }, 60, "system"),
  request("$SYS.REQ.ACCOUNT.A.LEAFZ", { subscriptions: true }, 10, "system"),
  request("$SYS.REQ.ACCOUNT.A.INFO", {}, 60, "system"),
  request(`${ACCOUNT}.STATZ`, {}, 60),
  request("$SYS.REQ.USER.INFO", {}, 60),
  request(`${SERVER}.CONNZ`, { subscriptions: true }, 10, "system"),
  request(`${SERVER}.SUBSZ`, { subscriptions: true, limit: 1 }, 10, "system"),
  request(`${SERVER}.LINKZ`, {}, 10, "system"),
  request(`${SERVER}.VARZ`, {}, 10, "system"),
  http("/subsz?subs=1&limit=10"),
  http("/subsz?subs=1&limit=100000&test=", 3),
  http("/subsz?subs=1&test=many.5"),
  http("/connz?subs=1"),
  http("/connz?subs=detail"),
  http("/connz?sort=subs&limit=1&subs=1"),
  http("/connz?state=all&subs=1"),
  http("/accountz?acc=A"),
  http("/varz"),
  {
    name: `a client with ${SUBSCRIPTIONS} subscriptions comes and leaves`,
    async run({ port }) {
      const other = await openClient(port, LOGIN);
      await other.exchange(manySubscriptions(SUBSCRIPTIONS, "other"));
      other.close();
      await new Promise((resolve) => setTimeout(resolve, 500));
    },
  },
  http("/connz?state=closed&subs=1"),
  {
    name: "a traced message to 30,000 subscriptions",
    async run({ port }) {
      const other = await openClient(port, LOGIN);
      await other.exchange("SUB _trace t\r\n");
      let lines = "";
      for (let i = 0; i < 30_000; i++) lines += `SUB traced ${i}\r\n`;
      await other.exchange(lines);
      const header = "NATS/1.0\r\nNats-Trace-Dest: _trace\r\nNats-Trace-Only: true\r\n\r\n";
      const answer = new Promise((resolve) => {
        other.onChunk = (chunk) => {
          if (chunk.includes("MSG _trace")) resolve(null);
        };
      });
      other.socket.write(`HPUB traced ${header.length} ${header.length}\r\n${header}\r\n`);
      await answer;
      await other.exchange("");
      other.close();
      await new Promise((resolve) => setTimeout(resolve, 500));
    },
  },
  {
    name: `a leaf joins an account with ${SUBSCRIPTIONS} subscriptions and leaves`,
    async run({ leaf }) {
      const other = new RawClient(leaf, Buffer.alloc(256 * 1024));
      await other.info();
      let told = 0;
      const all = new Promise((resolve) => {
        other.onChunk = (chunk) => {
          told += chunk.toString("latin1").split("LS+ ").length - 1;
          if (chunk.includes("PING\r\n")) other.socket.write("PONG\r\n");
          if (told >= SUBSCRIPTIONS) resolve(null);
        };
      });
      other.socket.write(
        `CONNECT ${JSON.stringify({ user: "a", pass: "a", name: "leaf" })}\r\nPING\r\n`,
      );
      other.socket.write("LS+ leaf.wants\r\n");
      await Promise.race([all, new Promise((resolve) => setTimeout(resolve, 10_000))]);
      await new Promise((resolve) => setTimeout(resolve, 200));
      other.close();
      await new Promise((resolve) => setTimeout(resolve, 300));
    },
  },
  {
    name: `a leaf with ${SUBSCRIPTIONS} subscriptions joins and leaves`,
    async run({ leaf }) {
      const other = new RawClient(leaf, Buffer.alloc(256 * 1024));
      await other.info();
      const done = new Promise((resolve) => {
        other.onChunk = (chunk) => {
          if (chunk.includes("PING\r\n")) other.socket.write("PONG\r\n");
        };
        setTimeout(resolve, 1000);
      });
      other.socket.write(
        `CONNECT ${JSON.stringify({ user: "a", pass: "a", name: "leaf" })}\r\nPING\r\n`,
      );
      let lines = "";
      for (let i = 0; i < SUBSCRIPTIONS; i++) lines += `LS+ leaf.${i}\r\n`;
      other.socket.write(lines);
      await done;
      other.close();
      await new Promise((resolve) => setTimeout(resolve, 500));
    },
  },
  {
    name: `${REQUESTS} requests through a service import stay open`,
    async run({ port }) {
      const service = await openClient(port, { user: "slow", pass: "slow" });
      await service.exchange("SUB ask 1\r\n");
      const other = await openClient(port, LOGIN);
      await other.exchange("SUB box.* 1\r\n");
      let lines = "";
      for (let i = 0; i < REQUESTS; i++) lines += `PUB slow box.${i} 0\r\n\r\n`;
      await other.exchange(lines);
      await service.exchange("");
      other.close();
      service.close();
      await new Promise((resolve) => setTimeout(resolve, 500));
    },
  },
  {
    name: `a client with ${SUBSCRIPTIONS} subscriptions becomes another user`,
    async run({ port }) {
      const other = await openClient(port, LOGIN);
      await other.exchange(manySubscriptions(SUBSCRIPTIONS, "other"));
      await other.exchange(
        `CONNECT ${JSON.stringify({ verbose: false, user: "a2", pass: "a" })}\r\n`,
      );
      other.close();
      await new Promise((resolve) => setTimeout(resolve, 500));
    },
  },
];
