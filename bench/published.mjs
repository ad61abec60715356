/** The benchmark lines that the manual and the README show, under names for users. */

/**
 * @typedef {{ title: string, line: string, mosquitto?: string, headline?: boolean }} Figure
 *   `line` is the label of a benchmark line, and `mosquitto` that of the line whose peer is Mosquitto.
 */

/** @param {string} title @param {string} line @param {Partial<Figure>} [more] @returns {Figure} */
const figure = (title, line, more) => ({ title, line, ...more });
const HEADLINE = { headline: true };

/** By the name of the page's section. */
export const TOPICS = {
  messages: [
    figure("To the official JavaScript client, 128 B", "burst to a JavaScript client", HEADLINE),
    figure("Between Go clients (`nats bench`), 128 B", "nats bench"),
    figure("To the official Python client, 128 B", "burst to a Python client"),
    figure("One to one, load generator, 128 B", "1:1, 128 B", HEADLINE),
    figure("One to one, load generator, 4 KB", "1:1, 4 KB"),
    figure("One to four, load generator, 128 B", "1:4, 128 B"),
    figure("Request on one server, median", "request-reply: p50"),
    figure("Request on one server, p99", "request-reply: p99"),
  ],
  connections: [
    figure("Logins with a JWT", "JWT logins, 64 at a time"),
    figure(
      "Clients that connect, publish and leave",
      "connect, subscribe, publish to 20 new subjects, leave",
    ),
    figure("Memory of an idle connection", "10000 idle connections: memory each"),
  ],
  clusters: [
    figure("Across a route, 128 B", "across a route, 128 B"),
    figure("Across a gateway, 128 B", "across a gateway, 128 B"),
  ],
  links: [
    figure("Leaf to hub with TLS, 128 B", "leaf to hub, TLS, 128 B", HEADLINE),
    figure(
      "Request across a TLS leaf link, median",
      "request-reply across a leaf, TLS: p50",
      HEADLINE,
    ),
    figure(
      "Request across a TLS leaf link, p99",
      "request-reply across a leaf, TLS: p99",
      HEADLINE,
    ),
    figure("Through a spool to a subscriber, 128 B", "spool, leaf to hub, 128 B"),
    figure(
      "A spool's backlog to a stream, 128 B",
      "spool, backlog to a stream with acknowledgements, 128 B",
    ),
  ],
  jetstream: [
    figure("Pipelined publish to a file stream, 128 B", "JetStream publish, 128 B, file", HEADLINE),
    figure("Pipelined publish to a memory stream, 128 B", "JetStream publish, 128 B, memory"),
    figure("Publish to a file stream, one at a time", "JetStream publish one at a time, file"),
    figure("Pull and acknowledge from a file stream", "JetStream pull and ack, 128 B, file"),
    figure("Pipelined key-value put to memory", "JetStream KV put, 128 B, memory"),
  ],
  mqtt: [
    figure("QoS 0, 128 B", "MQTT QoS 0, 128 B", {
      mosquitto: "MQTT QoS 0, 128 B: against mosquitto",
    }),
    figure("QoS 1, 128 B", "MQTT QoS 1, 128 B, file", {
      mosquitto: "MQTT QoS 1, 128 B: against mosquitto in memory",
    }),
    figure(
      "Memory of an idle persistent session",
      "10000 idle MQTT devices, persistent: memory each",
    ),
  ],
  devices: [
    figure("Memory of an idle leaf node", "executable, idle leaf with TLS and a spool", HEADLINE),
    figure(
      "The part of it that Frond adds to Node",
      "executable, idle leaf: above Node with a TLS socket",
    ),
    figure("Share of a core at 100 messages a second", "100 messages a second: of a core"),
    figure("Start of the executable", "executable, start to INFO", HEADLINE),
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

/** The table of `docs/slow-links.md`. */
export const SLOW_LINKS = [
  slow("Bytes for a 90-byte JSON reading, 20 a second", "reading", "both"),
  slow("The same with a spool (Mosquitto: QoS 1)", "spooled reading", "both"),
  slow(
    "The same into a stream, with a round trip of 60 ms",
    "spooled reading into a stream, 60 ms RTT",
    "nats-server",
  ),
  slow("An alarm behind 200 KB, at 64 kbit/s", "alarm behind a burst", "both"),
  slow("The same behind the backlog of an outage", "alarm behind a backlog", "mosquitto"),
  slow("Messages sent after 5,000 changes of 10 values", "5,000 changes of 10 values", "mosquitto"),
  slow("An idle day, with the default pings every 2 min", "idle day", "nats-server"),
  slow("A reconnect", "reconnect", "nats-server"),
];

export const FIGURES = [...Object.values(TOPICS).flat(), ...SLOW_LINKS];
