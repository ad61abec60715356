/** The benchmark lines that the manual and the README show, under names for users. */

/**
 * @typedef {{ title: string, line: string, mosquitto?: string }} Figure
 *   `line` is the label of a benchmark line, and `mosquitto` that of the line whose peer is Mosquitto.
 *   A table also shows the line `LABEL: CPU`, if there is one.
 */

/** @param {string} title @param {string} line @param {Partial<Figure>} [more] @returns {Figure} */
const figure = (title, line, more) => ({ title, line, ...more });

/** Frond has its default, and syncs before it acknowledges. */
const SYNCED_PUBLISHES = ["one at a time", "500 in flight"].flatMap((window) => [
  figure(
    `Acknowledged publishes, ${window}, both servers sync`,
    `JetStream publish, equal safety, ${window}`,
  ),
  figure(
    `Acknowledged publishes, ${window}, defaults: only Frond syncs`,
    `JetStream publish, each server's default, ${window}`,
  ),
]);

/** By the name of the page's section. */
export const TOPICS = {
  sourcing: [
    figure(
      "CPU time for a reading, 500 a second, default `linger`",
      "spool or sourcing, 500 a second, default linger: CPU",
    ),
    figure(
      "Bytes for a reading, 500 a second, default `linger`",
      "spool or sourcing, 500 a second, default linger: bytes",
    ),
    figure("CPU time, 10 a second, default `linger`", "spool or sourcing, 10 a second: CPU"),
    figure("CPU time, 10 a second, `linger: 1s`", "spool or sourcing, 10 a second, linger 1s: CPU"),
    figure(
      "Bytes for a reading, 10 a second, default `linger`",
      "spool or sourcing, 10 a second: bytes",
    ),
    figure("The same with `linger: 1s`", "spool or sourcing, 10 a second, linger 1s: bytes"),
    figure("CPU time, one in 5 s", "spool or sourcing, one in 5 s: CPU"),
    figure("Bytes, one in 5 s", "spool or sourcing, one in 5 s: bytes"),
    figure(
      "CPU time for a reading of a backlog of 200,000, default options",
      "spool or sourcing, backlog of 200,000: CPU",
    ),
    figure("Bytes in that backlog", "spool or sourcing, backlog of 200,000: bytes"),
    figure("Time to send that backlog", "spool or sourcing, backlog of 200,000: time to send"),
    figure("CPU time in a second backlog", "spool or sourcing, second backlog: CPU"),
    figure("Time to send the second backlog", "spool or sourcing, second backlog: time to send"),
    figure(
      "CPU time for a reading of a backlog of 200,000, `batch` and `linger: 1s`",
      "spool or sourcing, backlog with linger 1s and batch true: CPU",
    ),
    figure(
      "Bytes in that backlog",
      "spool or sourcing, backlog with linger 1s and batch true: bytes",
    ),
    figure(
      "Time to send that backlog",
      "spool or sourcing, backlog with linger 1s and batch true: time to send",
    ),
  ],
  limited: [
    figure("Time to send 50,000 readings", "spool or sourcing, 50,000 at 2 Mbit/s: time to send"),
    figure(
      "The same after an outage of 20 s",
      "spool or sourcing, 50,000 at 2 Mbit/s after 20 s: time to send",
    ),
    figure(
      "The same with the wait for a dial",
      "spool or sourcing, 50,000 at 2 Mbit/s after 20 s, with the wait for a dial: time to send",
    ),
  ],
  syncing: [figure("Written for a reading", "both hubs sync, 20 devices: written for a reading")],
  "large-fleet": [
    ...[
      ["Duration of the return", "all return with 300 readings"],
      ["The hub's CPU time", "hub's CPU for the return"],
      ["Its peak memory", "hub's peak memory"],
      ["Its memory a minute later", "hub's memory a minute later"],
      ["Refused batches", "refused batches"],
    ].map(([title = "", line = ""]) => figure(title, `10,000 imitated devices: ${line}`)),
    figure(
      "The hub's CPU time for 100 imitations, as a share of that for 100 real devices",
      "imitated and real devices: hub's CPU for 100 imitations against real ones",
    ),
  ],
  fronts: [
    ["Duration of the return", "all return with 300 readings"],
    ["The three members' CPU time", "members' CPU"],
    ["The two fronts' CPU time", "fronts' CPU"],
    ["The members' peak memory, together", "members' peak memory"],
    ["The peak memory of a front with 5,000 links", "a front's peak memory"],
    ["Readings that were sent again", "readings sent again"],
    ["Refused batches", "refused batches"],
    ["The slowest acknowledgement for a front's client", "slowest acknowledgement"],
  ].map(([title = "", line = ""]) => figure(title, `10,000 devices behind fronts: ${line}`)),
  "full-hub": [
    ...[
      ["Peak memory while storing 5 million readings", "peak memory"],
      ["Their disk space", "disk space"],
      ["A start after `kill -9`", "start after kill -9"],
      ["Read at that start", "read at that start"],
      ["Memory after that start", "memory after that start"],
    ].map(([title = "", line = ""]) => figure(title, `Full hub, 5 million readings: ${line}`)),
    figure("Synced readings, 100 in flight", "Full hub, synced ingest"),
  ],
  running: [
    figure("CPU time for a reading", "running hub, 200 devices: CPU for a reading"),
    figure("Written to the disk for a reading", "running hub, 200 devices: written for a reading"),
    figure("Write operations a second", "running hub, 200 devices: disk writes a second"),
  ],
  timestamps: ["numbers", "objects"].flatMap((kind) => [
    figure(
      `CPU time for a backlog of ${kind}, as a share of that without times`,
      `spool with timestamp, ${kind}, backlog: CPU against off`,
    ),
    figure(
      "Bytes added to a reading in that backlog",
      `spool with timestamp, ${kind}, added to a backlog: bytes`,
    ),
    figure(
      "Bytes added at 500 readings a second",
      `spool with timestamp, ${kind}, added at 500 a second: bytes`,
    ),
  ]),
  links: [
    figure("To the hub, TLS and `s2_fast`, 120 B", "leaf to hub, s2_fast, 120 B"),
    figure("To the hub, TLS and `s2_better`, 120 B", "leaf to hub, s2_better, 120 B"),
    figure("To the hub, TLS and `s2_best`, 120 B", "leaf to hub, s2_best, 120 B"),
    figure("To the hub, TLS and `s2_fast`, 3.5 KB", "leaf to hub, s2_fast, 3.5 KB"),
    figure("From the hub, TLS and `s2_fast`, 120 B", "hub to leaf, s2_fast, 120 B"),
    figure("From the hub, TLS and `s2_fast`, 3.5 KB", "hub to leaf, s2_fast, 3.5 KB"),
    figure("Through a spool to a subscriber, 120 B", "spool, leaf to hub, 120 B"),
  ],
  messages: [
    figure("One server, one to one on 2,000 subjects, 120 B", "1:1, 120 B"),
    figure("One server, one to one, 3.5 KB", "1:1, 3.5 KB"),
    figure("To the official JavaScript client, 120 B", "burst to a JavaScript client, 120 B"),
    figure("Across a route, 120 B", "across a route, 120 B"),
  ],
  single: [
    figure(
      "CPU time for a message to the hub, TLS and `s2_fast`",
      "50 publishers to the hub, s2_fast: CPU",
    ),
    figure("CPU time for a message on one server", "50 publishers on one server: CPU"),
    figure(
      "CPU time of a hub for a reading into a stream",
      "hub with 2,000 TLS links, a reading into a stream: CPU",
    ),
    figure("CPU time of a hub for a leaf's login", "hub with 2,000 TLS links, a login: CPU"),
    figure("Request on one server, median", "request-reply: p50"),
    figure("Request on one server, p99", "request-reply: p99"),
    figure("Request across a TLS leaf link, median", "request-reply across a leaf, TLS: p50"),
    figure("Request across a TLS leaf link, p99", "request-reply across a leaf, TLS: p99"),
  ],
  jetstream: [
    figure("Pipelined publish to a file stream, 120 B", "JetStream publish, 120 B, file"),
    figure(
      "Publish to a file stream, one at a time",
      "JetStream publish one at a time, 120 B, file",
    ),
    figure("Pull and acknowledge from a file stream", "JetStream pull and ack, 120 B, file"),
    ...SYNCED_PUBLISHES,
  ],
  mqtt: [
    figure("QoS 0, 120 B", "MQTT QoS 0, 120 B", {
      mosquitto: "MQTT QoS 0, 120 B: against mosquitto",
    }),
    figure("QoS 1, 120 B", "MQTT QoS 1, 120 B, file", {
      mosquitto: "MQTT QoS 1, 120 B: against mosquitto in memory",
    }),
  ],
  streams: [
    figure("`frond fleet` lists all devices", "fleet in streams, 10,000 devices: frond fleet"),
    figure(
      "`frond fleet add` creates all devices",
      "fleet in streams, 10,000 devices: frond fleet add",
    ),
    figure(
      "`frond fleet request` to all devices",
      "fleet in streams, 10,000 devices: a request to all",
    ),
    figure(
      "`frond fleet result`, all waiting",
      "fleet in streams, 10,000 devices: reading all waiting states",
    ),
    figure(
      "`frond fleet result`, all done",
      "fleet in streams, 10,000 devices: reading all results",
    ),
    figure(
      "Bytes for a request and an answer of 50 B",
      "fleet in streams, 10,000 devices: bytes for a request and an answer of 50 B",
    ),
    figure("A command's delay, median", "fleet in streams, 10,000 devices: a command's delay"),
    figure(
      "Bytes on the link for a command of 50 B",
      "fleet in streams, 10,000 devices: bytes for a command of 50 B",
    ),
    figure(
      "Bytes for a login, a status and a command",
      "fleet in streams, 10,000 devices: bytes for a login, a status and a command",
    ),
  ],
  fleet: [
    figure("Share of a core, all connected and idle", "fleet of 10,000: idle CPU"),
    figure(
      "Share of a core, all away with a command waiting",
      "fleet of 10,000: idle CPU, all away",
    ),
    figure("Memory for each device", "fleet of 10,000: memory for each device"),
    figure(
      "Unrelated traffic, as a share of an empty hub's rate",
      "fleet of 10,000: traffic vs. an empty hub",
    ),
    figure("Restart, with a message in each spool", "fleet of 10,000: restart with backlogs"),
    figure(
      "Reconnect of all devices, until each has its message",
      "fleet of 10,000: all reconnect",
    ),
  ],
  card: [
    figure("Disk writes for a reading a second", "card, a reading a second: defaults"),
    figure("The same with `sync: always`", "card, a reading a second: sync always"),
    figure("The same with `store: memory`", "card, a reading a second: in memory"),
  ],
  devices: [
    figure("Memory of an idle leaf node", "executable, idle leaf with TLS and a spool"),
    figure(
      "The part of it that Frond adds to Node",
      "executable, idle leaf: above Node with a TLS socket",
    ),
    figure(
      "A device's anonymous memory during a backlog",
      "executable, a device's anonymous memory during a backlog",
    ),
    figure(
      "A device's anonymous memory, a minute after a backlog",
      "executable, a device's anonymous memory, a minute after a backlog",
    ),
    figure(
      "The same with a full queue",
      "executable, a device's anonymous memory with a full queue",
    ),
    figure("Memory of an idle connection", "10000 idle connections: memory each"),
    figure("Start of the executable", "executable, start to INFO"),
    figure("CPU time for a device's start", "executable, a device's start: CPU"),
    figure(
      "First start inside a program, after the import",
      "start in-process: the first of a process",
    ),
    figure("Each later start inside that program", "start in-process"),
  ],
};

/** @param {string} title @param {string} row @param {"nats-server" | "mosquitto" | "both"} peers */
function slow(title, row, peers) {
  const line = `slow link, ${row}: nats-server hub${peers === "mosquitto" ? ", against mosquitto" : ""}`;
  if (peers === "nats-server") return figure(title, line);
  return figure(title, line, {
    mosquitto: peers === "both" ? `slow link, ${row}: against mosquitto` : line,
  });
}

/** The table of slow links in `docs/reference/performance.md`. */
export const SLOW_LINKS = [
  slow("Bytes for a 90-byte JSON reading, 20 a second, `linger: 5s`", "reading, linger 5s", "both"),
  slow(
    "The same with a spool, `linger: 5s` (Mosquitto: QoS 1)",
    "spooled reading, linger 5s",
    "both",
  ),
  slow(
    "The same into a stream, 60 ms round trip, `linger: 5s`",
    "spooled reading into a stream, 60 ms RTT, linger 5s",
    "nats-server",
  ),
  slow("An alarm behind 200 KB, at 64 kbit/s", "alarm behind a burst", "both"),
  slow("The same behind the backlog of an outage", "alarm behind a backlog", "mosquitto"),
  slow("Messages sent after 5,000 changes of 10 values", "5,000 changes of 10 values", "mosquitto"),
  slow("An idle day, with the default pings every 2 min", "idle day", "nats-server"),
  slow("A reconnect", "reconnect", "nats-server"),
];

/** The returns of real devices in `results/README.md`. */
export const HUBS = [
  figure(
    "A hub's peak memory when 1,000 devices return, TLS and `s2_fast`",
    "1,000 real devices: hub's peak memory",
  ),
  figure("The same with 100 devices", "100 real devices: hub's peak memory"),
  figure(
    "Duration of the return of 1,000 devices",
    "1,000 real devices: all return with 300 readings",
  ),
  figure("CPU time for that return", "1,000 real devices: hub's CPU for the return"),
  figure("The same for a return of 100 devices", "100 real devices: hub's CPU for the return"),
  figure(
    "CPU time for a reconnect among 1,000 devices",
    "1,000 real devices: hub's CPU for a reconnect",
  ),
  figure("The same among 100 devices", "100 real devices: hub's CPU for a reconnect"),
  figure(
    "CPU time for a live reading, 1,000 devices",
    "1,000 real devices: hub's CPU for a live reading",
  ),
  figure(
    "CPU time for a live reading, 100 devices",
    "100 real devices: hub's CPU for a live reading",
  ),
  figure(
    "Bytes to each other device for a reconnect, with keepalives",
    "1,000 real devices: bytes to each other device for a reconnect",
  ),
];

/** The table of 1,000 devices and fronts in `results/README.md`. `without` is the line of the same work without fronts. */
export const WITH_AND_WITHOUT_FRONTS = [
  ["Duration of the return", "return with fronts", "return without fronts"],
  ["The three members' CPU time", "members' CPU with fronts", "members' CPU without fronts"],
  ["The two fronts' CPU time", "fronts' CPU"],
  [
    "The members' peak memory, together",
    "members' peak memory with fronts",
    "members' peak memory without fronts",
  ],
  ["The peak memory of a front with 500 links", "a front's peak memory"],
  [
    "Readings that were sent again",
    "readings sent again with fronts",
    "readings sent again without fronts",
  ],
].map(([title = "", ...lines]) => {
  const [line = "", without] = lines.map((one) => `1,000 devices with and without fronts: ${one}`);
  return { ...figure(title, line), without };
});

/** The chart, and the README's table. A title names each option that is not a default, and each line is also in a table above. */
export const HEADLINES = [
  figure("Routing 120 B messages on 2,000 subjects", "1:1, 120 B"),
  figure("Sending 120 B messages over a TLS leaf link", "leaf to hub, s2_fast, 120 B"),
  figure(
    'Publishing 120 B messages to a file stream, `sync_interval: "2m"`',
    "JetStream publish, 120 B, file",
  ),
  ...SYNCED_PUBLISHES,
  figure(
    "Link bytes per reading, 500 readings a second",
    "spool or sourcing, 500 a second, default linger: bytes",
  ),
  figure("Link bytes per reading, 10 readings a second", "spool or sourcing, 10 a second: bytes"),
  figure(
    "Link bytes per reading, 10 a second, `linger: 1s`",
    "spool or sourcing, 10 a second, linger 1s: bytes",
  ),
  figure(
    "Sending a backlog of 200,000 readings",
    "spool or sourcing, backlog of 200,000: time to send",
  ),
  figure(
    "Sending that backlog with `batch` and `linger: 1s`",
    "spool or sourcing, backlog with linger 1s and batch true: time to send",
  ),
  figure(
    "Sending 50,000 readings at 2 Mbit/s",
    "spool or sourcing, 50,000 at 2 Mbit/s: time to send",
  ),
  figure(
    "Sending those after an outage of 20 s",
    "spool or sourcing, 50,000 at 2 Mbit/s after 20 s: time to send",
  ),
  figure("Leaf's CPU time per reading in a backlog", "spool or sourcing, backlog of 200,000: CPU"),
  figure(
    "That CPU time with `batch` and `linger: 1s`",
    "spool or sourcing, backlog with linger 1s and batch true: CPU",
  ),
  figure("Memory of an idle leaf node", "executable, idle leaf with TLS and a spool"),
  figure(
    "A device's anonymous memory, a minute after a backlog",
    "executable, a device's anonymous memory, a minute after a backlog",
  ),
  figure("Start time of the server's executable", "executable, start to INFO"),
  figure("Hub's peak memory when 1,000 devices reconnect", "1,000 real devices: hub's peak memory"),
  figure(
    "Hub's disk writes per reading, 200 devices",
    "running hub, 200 devices: written for a reading",
  ),
  figure(
    "Those writes when both hubs sync, 20 devices",
    "both hubs sync, 20 devices: written for a reading",
  ),
];

/** The headlines that the README repeats. They include the kinds of work in which Frond is furthest behind. */
export const README_LINES = new Set([
  "1:1, 120 B",
  "JetStream publish, each server's default, one at a time",
  "JetStream publish, each server's default, 500 in flight",
  "spool or sourcing, backlog of 200,000: time to send",
  "spool or sourcing, 50,000 at 2 Mbit/s: time to send",
  "executable, idle leaf with TLS and a spool",
  "executable, start to INFO",
]);

export const FIGURES = [
  ...Object.values(TOPICS).flat(),
  ...SLOW_LINKS,
  ...HUBS,
  ...WITH_AND_WITHOUT_FRONTS,
];
