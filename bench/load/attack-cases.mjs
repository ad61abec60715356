/**
 * What strangers and users with few rights may send to cost a server more than it costs them. An attack is one entry: its
 * name, the port it goes to, and what is sent there once the peer has said `opening` and got an answer.
 */
import { crc32c, maskedCrc } from "../../dist/src/core/bytes/crc32c.js";
import { deflateRawSync } from "node:zlib";

/**
 * @typedef {{
 *   name: string,
 *   port: "client" | "leaf" | "websocket" | "monitor",
 *   opening?: string,
 *   send: () => Buffer,
 *   reads?: boolean,
 *   times?: number,
 *   accounts?: string,
 * }} Attack `reads: false`: answers are never taken; `times`: so many connections, one after the other;
 *   `accounts`: configuration that has the user `u`
 */

const CONNECT = 'CONNECT {"verbose":false,"user":"u","pass":"p"}\r\nPING\r\n';
const LEAF_CONNECT = 'CONNECT {"user":"u","pass":"p","name":"x","headers":true}\r\nPING\r\n';
const NEGOTIATE = 'INFO {"compression":"s2_fast"}\r\n';
const UPGRADE = [
  "GET / HTTP/1.1",
  "Host: x",
  "Upgrade: websocket",
  "Connection: Upgrade",
  "Sec-WebSocket-Version: 13",
  `Sec-WebSocket-Key: ${Buffer.alloc(16).toString("base64")}`,
  "Sec-WebSocket-Extensions: permessage-deflate; client_no_context_takeover; server_no_context_takeover",
  "\r\n",
].join("\r\n");

/** @param {number} count @param {(i: number) => Buffer | string} make */
function many(count, make) {
  return Buffer.concat(Array.from({ length: count }, (_, i) => Buffer.from(make(i))));
}

/** A masked WebSocket frame. @param {number} first @param {Uint8Array} body */
function frame(first, body) {
  const size = body.length < 126 ? [128 | body.length] : [254, body.length >> 8, body.length & 255];
  return Buffer.concat([Buffer.from([first, ...size, 0, 0, 0, 0]), body]);
}

/** An S2 chunk with its checksum. @param {string} text */
function s2Chunk(text) {
  const body = Buffer.from(text);
  const sum = maskedCrc(crc32c(body, 0, body.length, 0)) >>> 0;
  const head = Buffer.alloc(8);
  head.writeUInt32LE(1 | ((body.length + 4) << 8));
  head.writeUInt32LE(sum, 4);
  return Buffer.concat([head, body]);
}

const S2_BEGIN = Buffer.from("ff0600005332735477 4f".replace(" ", ""), "hex");
/** 21 bytes that announce 4 MiB. */
const S2_BOMB = Buffer.from(
  "00110000 00000000 80808002 0043 0101 1d00f7ff3e".replaceAll(" ", ""),
  "hex",
);

/**
 * Subjects with one hash under FNV-1a: of each pair of parts either one leads to the same state.
 * @param {number} pairs
 */
function collidingSubjects(pairs) {
  let state = 0x811c9dc5;
  let subjects = [""];
  for (let pair = 0; pair < pairs; pair++) {
    /** @type {Map<number, string>} */
    const seen = new Map();
    for (let i = 0; ; i++) {
      const part = (Math.imul(i, 0x9e3779b1) >>> 0).toString(36).padStart(7, "0");
      let hash = state;
      for (const char of part) hash = Math.imul(hash ^ char.charCodeAt(0), 0x01000193);
      const other = seen.get(hash);
      seen.set(hash, part);
      if (other === undefined) continue;
      subjects = subjects.flatMap((subject) => [subject + part, subject + other]);
      state = hash;
      break;
    }
  }
  return subjects;
}

const LINE = `CONNECT {"name":"${"x".repeat(4000)}`;
const DEFLATED = deflateRawSync(Buffer.alloc(1_000_000, "C"), { finishFlush: 2 }).subarray(0, -4);

const TINY = deflateRawSync("+OK\r\n", { finishFlush: 2 }).subarray(0, -4);

/** Requests to `ask` pass through another account, and come back as `work`. */
const OWN_SERVICE = `accounts {
  S { exports: [{ service: ask }], imports: [{ service: { account: A, subject: work }, to: ask }] }
  A { users: [{ user: u, password: p }]
      exports: [{ service: work }], imports: [{ service: { account: S, subject: ask } }] } }`;

function openRequests() {
  const requests = many(20_000, (i) => `PUB ask _INBOX.${i} 0\r\n\r\n`);
  return Buffer.concat([Buffer.from("SUB work work\r\nSUB _INBOX.* box\r\n"), requests]);
}

/** @type {Attack[]} */
export const ATTACKS = [
  {
    name: "S2 blocks that announce 4 MiB each, before authentication",
    port: "leaf",
    opening: NEGOTIATE,
    send: () => Buffer.concat([S2_BEGIN, many(3000, () => S2_BOMB)]),
    times: 10,
  },
  {
    name: "S2 blocks that announce 4 MiB each, from a leaf that may connect",
    port: "leaf",
    opening: NEGOTIATE,
    send: () => Buffer.concat([S2_BEGIN, s2Chunk(LEAF_CONNECT), many(200, () => S2_BOMB)]),
    times: 10,
  },
  {
    name: "subjects that collide under a hash without a key",
    port: "client",
    opening: CONNECT,
    send: () => {
      const subjects = collidingSubjects(12);
      return many(5 * subjects.length, (i) => `PUB ${subjects[i % subjects.length]} 0\r\n\r\n`);
    },
  },
  {
    name: "a WebSocket message that inflates to 1 MB, before authentication",
    port: "websocket",
    opening: UPGRADE,
    send: () => many(60, () => frame(0xc2, DEFLATED)),
    times: 10,
  },
  {
    name: "an unfinished line in S2 chunks of one byte, before authentication",
    port: "leaf",
    opening: NEGOTIATE,
    send: () => Buffer.concat([S2_BEGIN, many(LINE.length, (i) => s2Chunk(LINE.charAt(i)))]),
    times: 20,
  },
  {
    name: "an unfinished line in WebSocket frames of one byte, before authentication",
    port: "websocket",
    opening: UPGRADE,
    send: () => many(LINE.length, (i) => frame(0x82, Buffer.from(LINE.charAt(i)))),
    times: 20,
  },
  {
    name: "a compressed WebSocket message in fragments of one byte",
    port: "websocket",
    opening: UPGRADE,
    send: () =>
      many(30_000, (i) => frame(i === 0 ? 0x42 : 0, DEFLATED.subarray(i % 900, (i % 900) + 1))),
    times: 5,
  },
  {
    name: "tiny compressed WebSocket messages",
    port: "websocket",
    opening: UPGRADE,
    send: () =>
      Buffer.concat([frame(0x82, Buffer.from(CONNECT)), many(20_000, () => frame(0xc2, TINY))]),
    times: 3,
  },
  {
    name: "WebSocket PINGs whose answers are never read",
    port: "websocket",
    opening: UPGRADE,
    send: () => many(40_000, () => frame(0x89, Buffer.alloc(125))),
    reads: false,
  },
  {
    name: "PINGs whose answers are never read",
    port: "client",
    opening: CONNECT,
    send: () => many(500_000, () => "PING\r\n"),
    reads: false,
  },
  {
    name: "requests sent ahead to the monitor, whose answers are never read",
    port: "monitor",
    send: () => many(2000, () => "GET /varz HTTP/1.1\r\nHost: x\r\n\r\n"),
    reads: false,
    times: 5,
  },
  {
    name: "fifty requests sent ahead to the monitor, again and again",
    port: "monitor",
    send: () => many(50, () => "GET /varz HTTP/1.1\r\nHost: x\r\n\r\n"),
    // CPU time comes in ticks of 10 ms: ten times are only a handful of them.
    times: 60,
  },
  {
    name: "errors that a leaf repeats, each worth a line of the log",
    port: "leaf",
    opening: LEAF_CONNECT,
    send: () => many(20_000, () => "-ERR 'no'\r\n"),
    times: 3,
  },
  {
    name: "errors of a leaf that look like the beginnings of many tokens",
    port: "leaf",
    opening: LEAF_CONNECT,
    send: () => many(60, () => `-ERR '${"-eyJ".repeat(15_000)}'\r\n`),
  },
  {
    name: "a client that says CONNECT again and again",
    port: "client",
    opening: CONNECT,
    send: () => many(5000, () => CONNECT),
    times: 3,
  },
  {
    name: "subscriptions of two thousand tokens",
    port: "client",
    opening: CONNECT,
    send: () => many(300, (i) => `SUB ${i}${".a".repeat(1900)} ${i}\r\n`),
    times: 3,
  },
  {
    name: "messages that ask for a trace",
    port: "client",
    opening: CONNECT.replace('"verbose"', '"headers":true,"verbose"'),
    send: () => many(10_000, () => "HPUB a 32 32\r\nNATS/1.0\r\nNats-Trace-Dest: t\r\n\r\n\r\n"),
    times: 3,
  },
  {
    name: "a leaf's interest of 12,000 tokens",
    port: "leaf",
    opening: LEAF_CONNECT,
    send: () => Buffer.from(`LS+ ${"a.".repeat(12_000)}a\r\n`),
    times: 20,
  },
  {
    name: "1,500 members of a queue group, and a subject that is new each time",
    port: "client",
    opening: CONNECT,
    send: () =>
      Buffer.concat([
        many(1500, (i) => `SUB a.* q ${i}\r\n`),
        many(3000, (i) => `SUB b.${i} z\r\nUNSUB z\r\nPUB a.${i} 0\r\n\r\n`),
      ]),
    times: 5,
  },
  {
    name: "1,500 members of a queue group, one of which comes and goes",
    port: "client",
    opening: CONNECT,
    send: () =>
      Buffer.concat([
        many(1500, (i) => `SUB a.* q ${i}\r\n`),
        many(3000, (i) => `SUB a.* q z\r\nPUB a.${i} 0\r\n\r\nUNSUB z\r\n`),
      ]),
    times: 5,
  },
  {
    name: "a thousand patterns that match one subject, each in its own way",
    port: "client",
    opening: CONNECT,
    send: () => {
      const pattern = (/** @type {number} */ i) =>
        Array.from({ length: 10 }, (_, bit) => ((i >> bit) & 1 ? "*" : "a")).join(".");
      return Buffer.concat([
        many(1000, (i) => `SUB ${pattern(i)} ${i}\r\n`),
        many(3000, () => `SUB a.> z\r\nUNSUB z\r\nPUB a${".a".repeat(9)} 0\r\n\r\n`),
      ]);
    },
    times: 3,
  },
  {
    name: "subjects that go with four thousand patterns up to the last token",
    port: "client",
    opening: CONNECT,
    send: () => {
      const pattern = (/** @type {number} */ i) =>
        Array.from({ length: 12 }, (_, bit) => ((i >> bit) & 1 ? "*" : "a")).join(".");
      return Buffer.concat([
        many(4096, (i) => `SUB ${pattern(i)}.x ${i}\r\n`),
        many(3000, (i) => `PUB ${"a.".repeat(12)}${i} 0\r\n\r\n`),
      ]);
    },
    times: 3,
  },
  {
    name: "messages to ten thousand subscriptions of the sender's own",
    port: "client",
    opening: CONNECT,
    send: () =>
      Buffer.concat([many(10_000, (i) => `SUB f ${i}\r\n`), many(3000, () => "PUB f 0\r\n\r\n")]),
    times: 3,
  },
  {
    name: "a wildcard that comes and goes beside many open requests",
    port: "client",
    accounts: OWN_SERVICE,
    opening: CONNECT,
    send: () =>
      Buffer.concat([openRequests(), many(20_000, (i) => `SUB > w${i}\r\nUNSUB w${i}\r\n`)]),
    times: 3,
  },
  {
    name: "a reply that comes and goes beside many open requests",
    port: "client",
    accounts: OWN_SERVICE,
    opening: CONNECT,
    send: () =>
      Buffer.concat([
        openRequests(),
        many(20_000, () => "SUB r r\r\nPUB ask r 0\r\n\r\nUNSUB r\r\n"),
      ]),
    times: 3,
  },
  {
    name: "a wildcard that comes and goes beside 2,000 stream imports",
    port: "client",
    accounts: `accounts {
      S { exports: [{ stream: ">" }] }
      A { users: [{ user: u, password: p }]
          imports: [${many(2000, (i) => `{ stream: { account: S, subject: "s${i}.>" } }\n`).toString()}] } }`,
    opening: CONNECT,
    send: () => many(100, (i) => `SUB > ${i}\r\nUNSUB ${i}\r\n`),
    times: 5,
  },
  {
    name: "subscriptions of one subject, removed in reverse order",
    port: "client",
    opening: CONNECT,
    send: () =>
      Buffer.concat([
        many(60_000, (i) => `SUB one ${i}\r\n`),
        many(60_000, (i) => `UNSUB ${59_999 - i}\r\n`),
      ]),
  },
  {
    name: "requests to a responder under allow_responses that never answers",
    port: "client",
    accounts: `authorization { users: [{ user: u, password: p,
      permissions: { publish: "ask", allow_responses: { max: 1, expires: "2m" } } }] }`,
    opening: CONNECT,
    send: () =>
      Buffer.concat([
        Buffer.from("SUB ask 1\r\n"),
        many(50_000, (i) => `PUB ask r.${i} 0\r\n\r\n`),
      ]),
    times: 3,
  },
  {
    name: "messages that their sender may not publish",
    port: "client",
    accounts: `authorization { users: [{ user: u, password: p, permissions: { publish: "ok" } }] }`,
    opening: CONNECT,
    send: () => many(50_000, (i) => `PUB no.${i} 0\r\n\r\n`),
    times: 3,
  },
  {
    name: "wrong passwords for a bcrypt hash",
    port: "client",
    accounts: `authorization { user: u, password: "$2a$10$${"a".repeat(21)}e${"b".repeat(31)}" }`,
    send: () => Buffer.from(CONNECT),
    times: 20,
  },
  {
    name: "questions about ten thousand subscriptions of the sender's own",
    port: "client",
    accounts: "accounts { A { users: [{ user: u, password: p }] } }",
    opening: CONNECT,
    send: () => {
      const question = 'PUB $SYS.REQ.ACCOUNT.PING.CONNZ box 22\r\n{"subscriptions":true}\r\n';
      return Buffer.concat([
        many(10_000, (i) => `SUB s.${i} ${i}\r\n`),
        Buffer.from(`SUB box x\r\n${question.repeat(200)}`),
      ]);
    },
    times: 3,
  },
  {
    name: "subjects of which a mapping makes a thousand copies",
    port: "client",
    accounts: `authorization { user: u, password: p }
      mappings { "m.*": "x${".{{SliceFromLeft(1,1)}}".repeat(1000)}" }`,
    opening: CONNECT,
    send: () => many(500, (i) => `PUB m.${String(i).padEnd(i % 2 === 0 ? 6 : 500, "a")} 0\r\n\r\n`),
    times: 3,
  },
];
