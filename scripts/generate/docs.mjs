// Writes docs/reference/config.md, docs/internals/lifecycle.md, the table in docs/reference/limits.md
// and the option types from the tables in the source, and the spare updater in maintenance.sh.
// With --check it only reports whether they are current.
import { readFileSync, writeFileSync } from "node:fs";
import { posix } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { describeOptions, FROND_SETTING_DOCS } from "../../src/config/index.ts";
import {
  LINK_STATES,
  LINK_PHASES,
  STATE_OF_PHASE,
  TRANSPORT_STATES,
  TRANSPORT_PHASES,
} from "../../src/core/contract/link-state.ts";
import { ADVANCED_LIMITS, LIMITS } from "../../src/core/contract/limits.ts";
import { CUSTODY_STATES, HANDOVER_STATES } from "../../src/core/model/link/custody.ts";
import { REMOTE_STATES } from "../../src/core/contract/remote-states.ts";
import {
  MESSAGE_EVENTS,
  MESSAGE_PLACES,
  MESSAGE_STATES,
} from "../../src/spool/sending/message-states.ts";
import { SOCKET_LIFE } from "../../src/transports/node/tcp/socket-wire.ts";
import { optionsInput } from "./options-input.mjs";
import { withSpareUpdater } from "../package/updater-files.mjs";

/** The source names a page by its path in the repository. @param {string} page */
const withRelativeLinks = (page) =>
  page.replaceAll(/(?<=\]\()docs\/[\w/-]+\.md/g, (path) => posix.relative("docs/reference", path));

/** @param {string} text */
const cell = (text) => text.replaceAll("|", "\\|");
/** @param {string} text */
const code = (text) => (text === "" ? "" : `\`${cell(text)}\``);

/** @typedef {ReturnType<typeof describeOptions>[number]} Block */

/**
 * The common use of a block, by the block's name.
 * @type {Record<string, string>}
 */
const EXAMPLES = {
  "leafnodes.remotes": `leafnodes {
  remotes [{ url: "tls://hub.example.com:7422", credentials: "device.creds" }]
}`,
  "leafnodes.spool": `leafnodes {
  remotes [{
    url: "nats://hub.example.com:7422"
    spool { subjects: ["telemetry.>"], max_bytes: 100MB }
  }]
}`,
  "leafnodes.fleet": `leafnodes {
  remotes [{
    url: "nats://hub.example.com:7422"
    fleet { name: "pump-1", strip_prefix: true }
  }]
}`,
  mqtt: `server_name: "pump-1"
jetstream { store_dir: "data" }
mqtt { listen: "127.0.0.1:1883" }`,
};

/** Fewer equal options are quicker to read again than to look up. */
const MIN_SHARED_OPTIONS = 3;

/** @param {Block["options"]} options */
const namesOf = (options) => options.map((option) => code(option.name)).join(", ");

/**
 * The first of the other blocks that has several of a block's options, with those options.
 * @param {Block} block
 * @param {Block[]} others
 */
function sharedOptions(block, others) {
  return others
    .map(({ name, options }) => ({
      name,
      options: block.options.filter((own) =>
        options.some((other) => isDeepStrictEqual(own, other)),
      ),
    }))
    .find(({ options }) => options.length >= MIN_SHARED_OPTIONS);
}

/**
 * One list item for each description, with the options that have it.
 * @param {Block["options"]} options
 */
function listByDoc(options) {
  const items = [...new Set(options.map(({ doc }) => doc))].map((doc) => {
    const alike = options.filter((option) => option.doc === doc);
    return `- ${alike.flatMap(({ name, aliases }) => [name, ...aliases].map(code)).join(", ")}. ${doc}`;
  });
  return items.join("\n");
}

/**
 * Options that docs/reference/limits.md or an earlier block describes are only named.
 * @param {Block} block
 * @param {Block[]} earlier
 */
function blockText(block, earlier) {
  const { name, options } = block;
  const inLimits = { options: LIMITS, bounds: ADVANCED_LIMITS }[name] ?? {};
  const named = options.filter((option) => option.name in inLimits);
  const shared = sharedOptions(block, earlier);
  const own = options.filter(
    (option) => !named.includes(option) && !shared?.options.includes(option),
  );
  const unused = own.filter(
    ({ unsupported, doc }) => unsupported || doc.startsWith("Has no effect"),
  );
  const described = own.filter((option) => !unused.includes(option));
  const parts = [`## ${name === "options" ? "Top level" : code(name)}`];
  if (name in EXAMPLES) parts.push(`\`\`\`\n${EXAMPLES[name]}\n\`\`\``);
  if (named.length > 0)
    parts.push(`[Limits](docs/reference/limits.md#all-limits) describes ${namesOf(named)}.`);
  if (shared !== undefined) {
    const link = `[${code(shared.name)}](#${shared.name.replaceAll(".", "")})`;
    parts.push(
      shared.options.length === options.length
        ? `All options are the same as in ${link}.`
        : `These options are the same as in ${link}: ${namesOf(shared.options)}.`,
    );
  }
  const isAlike = described.length > 1 && described.every(({ doc }) => doc === described[0]?.doc);
  if (described.length > 0) parts.push(isAlike ? listByDoc(described) : optionTable(described));
  if (unused.length > 0) parts.push(listByDoc(unused));
  return `${parts.join("\n\n")}\n`;
}

/**
 * An option's default, with a size in the largest unit that divides it.
 * @param {Block["options"][number]} option
 */
function defaultText({ kind, fallback }) {
  const bytes = kind.startsWith("size") ? Number(fallback) : 0;
  const power = [3, 2, 1].find((n) => bytes > 0 && bytes % 1024 ** n === 0);
  if (power === undefined) return fallback;
  const size = `${bytes / 1024 ** power}${" KMG"[power]}`;
  // Some options of nats-server take one letter, which is a power of 1,024 only in quotes.
  return kind.includes("K, M, G or T") ? `"${size}"` : `${size}B`;
}

/** @param {Block["options"]} options */
function optionTable(options) {
  const rows = options.map((option) => [
    [option.name, ...option.aliases].map(code).join(", "),
    cell(option.kind),
    code(defaultText(option)),
    option.reload,
    cell(option.doc),
  ]);
  const head = ["option", "type", "default", "reload", "meaning"];
  const reloads = new Set(options.map(({ reload }) => reload));
  if (reloads.size > 1 || options.length < MIN_SHARED_OPTIONS) return table(head, rows);
  const note = reloads.has("hot")
    ? "A reload applies these options."
    : "These options need a restart.";
  const shown = (/** @type {string[]} */ cells) => cells.toSpliced(head.indexOf("reload"), 1);
  return `${note}\n\n${table(shown(head), rows.map(shown))}`;
}

/**
 * @param {string[]} head
 * @param {string[][]} sourceRows
 */
function table(head, sourceRows) {
  const rows = sourceRows.map((row) => row.map(withRelativeLinks));
  const widths = head.map((_, i) =>
    Math.max(3, ...[head, ...rows].map((row) => (row[i] ?? "").length)),
  );
  /** @param {string[]} cells */
  const line = (cells) => `| ${cells.map((text, i) => text.padEnd(widths[i] ?? 0)).join(" | ")} |`;
  return [line(head), line(widths.map((width) => "-".repeat(width))), ...rows.map(line)].join("\n");
}

const intro = `# Configuration

Generated from the tables in \`src/config\` by \`npm run docs\`; do not edit.

Frond reads the configuration files of \`nats-server\`. Unsupported options are refused by name.
A program may give the same options to \`startServer\`, in camelCase (\`maxPayload\`), with durations in
milliseconds. _hot_: a reload changes the option in a running server; _restart_: a reload that would change
it is refused.

Frond's own options take sizes and durations with or without quotes, such as \`100MB\`, \`1.5GB\`, \`2m\`, \`7d\` or
\`"2 weeks"\`. \`K\` is 1,000 bytes, and \`KB\` and \`KiB\` are 1,024. In the options of \`nats-server\`, sizes
have no quotes, minutes need them, and the longest unit is \`h\`.

[Frond's keys in \`server_metadata\`](#fronds-keys-in-server_metadata) and the [environment variables](#environment-variables) are at the end of this page.
`;

const keysTable = table(
  ["key", "default", "values", "meaning"],
  FROND_SETTING_DOCS.map((row) => [
    code(row.key),
    code(`"${row.default}"`),
    cell(row.expected).replaceAll(/"[^"]*"|\*/g, (value) => `\`${value}\``),
    cell(row.description),
  ]),
);

const frondKeys = `## Frond's keys in \`server_metadata\`

\`nats-server\` refuses an unknown option, but accepts any metadata. Frond therefore reads these settings from
\`server_metadata\`, so that one file can start both servers:

\`\`\`
server_metadata {
${FROND_SETTING_DOCS.map(({ key, example }) => `  "${key}": "${example}"`).join("\n")}
}
\`\`\`

Keys and values need quotes, and a reload applies them. An unknown \`frond.\` key or an invalid value causes a warning,
and the default applies. An invalid value of a protection, \`frond.confine\` or \`frond.save_revocations\`, is refused. \`frond fleet create\` [writes the keys](docs/fleets/fleet-setup.md#the-hubs-settings) that a fleet needs, and
[\`frond doctor\`](docs/operating/troubleshooting.md#the-doctor) names those that a fleet's hub lacks.

${keysTable}
`;

const SERVER_VARIABLES = [
  [
    "`FROND_DEFAULT_NAME`",
    "The server's name, unless `server_name` or `--name` gives one. The [Debian package](docs/operating/deployment.md#the-name-of-a-device) sets it.",
  ],
  [
    "`FROND_HEALTH_FILE`",
    "The file in which the server records its ports for [`--healthcheck`](docs/operating/operations.md#probes).",
  ],
  [
    "`FROND_IMAGE_VOLUME`",
    "The data volume of the [container image](docs/operating/deployment.md#containers), which sets it.",
  ],
  [
    "`STATE_DIRECTORY`, `XDG_STATE_HOME`",
    "Where the server keeps streams without `store_dir`, and records the directories of its spools: in the first, or else in `frond` below the second, which defaults to `~/.local/state`.",
  ],
  [
    "`NOTIFY_SOCKET`, `RUNTIME_DIRECTORY`, `SYSTEMD_EXEC_PID`, `INVOCATION_ID`, `JOURNAL_STREAM`",
    "[systemd](docs/operating/operations.md#the-systemd-unit) sets them. The server then reports its readiness, the result of a reload and the priority of each log line.",
  ],
  [
    "`SSL_CERT_FILE`, `SSL_CERT_DIR`, `NODE_EXTRA_CA_CERTS`",
    "The authorities that are trusted without `ca_file`. The first two replace the system's bundle and directories, and the third adds to them.",
  ],
  [
    "`LOCALDOMAIN`, `RES_OPTIONS`, `SystemRoot`",
    "The search domains and `ndots` for host names, as in `resolv.conf`, and the place of the hosts file on Windows.",
  ],
  [
    "`TMPDIR`",
    "Without `store_dir`, a store that [already exists](docs/server/storage.md#the-stores-folder) in `nats/jetstream` below it is still used.",
  ],
  [
    "`NODE_OPTIONS`, `UV_THREADPOOL_SIZE`, `NODE_COMPILE_CACHE`, `NODE_DISABLE_COMPILE_CACHE`",
    "Node's [heap size](docs/operating/operations.md#memory), [threads and compile cache](docs/operating/operations.md#process-limits).",
  ],
];

const CLIENT_VARIABLES = [
  ["`XDG_CONFIG_HOME`", "The contexts are in `nats` below it. The default is `~/.config`."],
  ["`XDG_DATA_HOME`", "The key store is in `nats/nsc` below it. The default is `~/.local/share`."],
  [
    "`NSC_HOME`, `NKEYS_PATH`",
    "Other folders for the key store's `nsc.json` and for its keys, as with `nsc`.",
  ],
  ["`EDITOR`", "The editor of `frond context edit`."],
  ["`NO_COLOR`", "Turns colours off."],
  [
    "`NATS_REQUEST_SUBJECT`, `NATS_REQUEST_BODY`",
    "`frond reply --command` sets them for its program.",
  ],
];

const environment = `## Environment variables

In a configuration file, \`$NAME\` reads the environment if the file does not define \`NAME\`. The server itself reads these variables:

${table(["variable", "meaning"], SERVER_VARIABLES)}

The command \`frond\` reads the variables that [its flags](docs/reference/cli.md#frond) name, and the following ones. A flag overrides its variable, and a variable overrides the context.

${table(["variable", "meaning"], CLIENT_VARIABLES)}
`;

/** Each block follows its parent: `leafnodes`, `leafnodes.remotes`, `leafnodes.spool`. */
const blocks = describeOptions()
  .filter(({ name }) => !name.includes("."))
  .flatMap((parent) =>
    describeOptions()
      .filter(({ name }) => name.split(".")[0] === parent.name)
      .toSorted((a, b) => a.name.localeCompare(b.name, "en")),
  );
if (blocks.length !== describeOptions().length) throw new Error("a block of options has no parent");
const text = `${intro}\n${blocks.map((block, i) => blockText(block, blocks.slice(0, i))).join("\n")}\n${frondKeys}\n${environment}`;

/**
 * A table of transitions as a drawing that GitHub shows.
 * @param {Readonly<Record<string, Readonly<Record<string, string>>>>} life
 */
function drawing(life) {
  const [start] = Object.keys(life);
  const arrows = Object.entries(life).flatMap(([from, events]) =>
    Object.entries(events).map(([event, to]) => `    ${from} --> ${to}: ${event}`),
  );
  return ["```mermaid", "stateDiagram-v2", `    [*] --> ${start}`, ...arrows, "```"].join("\n");
}

const phases = Object.entries(LINK_PHASES).map(([phase, meaning]) => [
  code(phase),
  code(Reflect.get(STATE_OF_PHASE, phase)),
  meaning,
]);
const usualPhases = [
  ["client", "`awaitingConnect`, `checkingConnect`, `accepted`"],
  ["accepted leaf link", "`awaitingConnect`, `checkingConnect`, `accepted`, `registered`"],
  ["dialled leaf link", "`awaitingInfo`, `sendingConnect`, `accepted`, `registered`"],
  [
    "accepted route",
    "`awaitingConnect`, `checkingConnect`, `awaitingInfo`, `accepted`, `registered`",
  ],
  ["dialled route", "`awaitingInfo`, `accepted`, `registered`"],
];
const transportPhases = Object.entries(TRANSPORT_PHASES).map(([phase, text]) => [
  code(phase),
  text,
]);

const messageStates = Object.entries(MESSAGE_PLACES).map(([state, { collection, meaning }]) => [
  code(state),
  code(collection),
  meaning,
]);
const messageEvents = Object.entries(MESSAGE_EVENTS).map(([event, text]) => [code(event), text]);

const exchangeStates = [
  ["`Handover`", "`byPong`", "The peer does not know the word, so its PONG confirms a message."],
  [
    "`Handover`",
    "`offered`",
    "The peer knows it. A spool asks when it gets the link, and a hub when it passes a trial on.",
  ],
  ["`Handover`", "`asked`", "Only the word confirms a message."],
  ["`Custody`", "`byPong`", "The peer has not asked. Its PONG waits until the messages are kept."],
  [
    "`Custody`",
    "`asked`",
    "Each PING gets its PONG at once, and the word when the messages are kept.",
  ],
  [
    "`Custody`",
    "`failed`",
    "A stream has neither kept nor refused a message. PINGs get only PONGs until the link is closed.",
  ],
];

const lifecycle = `# Life cycles of links, remotes, sockets and spooled messages

Generated from the transition tables by \`npm run docs\`; do not edit. An event that a link's phase does not list is a
bug: it closes that connection, and the log says where.

## A link

A link is a connection of any kind, as the engine sees it (\`src/core/contract/link-state.ts\`). \`link.phase\` is its
position in the handshake. \`link.state\` groups the phases for the parser and the router: messages flow only while
it is \`active\`.

${table(["phase", "state", "meaning"], phases)}

${drawing(LINK_STATES)}

${table(["link", "usual phases"], usualPhases)}

## The connection under a link

A connection can end in any phase of its link. The link stays open until the input that was already read is
processed, so a message sent just before a disconnect is still delivered. \`link.shutdown.transport\` tracks this.

${table(["phase", "meaning"], transportPhases)}

${drawing(TRANSPORT_STATES)}

## A remote

A remote has the state of its most advanced connection (\`src/runtime/remotes/dialling.ts\`). A suspect link stays \`up\`.

${drawing(REMOTE_STATES)}

## A socket

Who reads from it (\`src/transports/node/tcp/socket-wire.ts\`).

${drawing(SOCKET_LIFE)}

## The exchange of \`safe\`

Each end of a leaf link has a \`Handover\` for the spooled messages that it sends, and a \`Custody\` for those that it receives
(\`src/core/model/link/custody.ts\`). [How a spool sends](spool-internals.md#what-confirms-a-message) has the rules.

${table(["owner", "state", "meaning"], exchangeStates)}

${drawing(HANDOVER_STATES)}

${drawing(CUSTODY_STATES)}

## A spooled message

The state of a message follows from the collections of its lane's \`SendBuffer\` (\`src/spool/sending/send-buffer.ts\`).
After a restart, every stored message is \`queued\`.

${table(["state", "collection", "meaning"], messageStates)}

${drawing(MESSAGE_STATES)}

${table(["event", "meaning"], messageEvents)}
`;

/** @param {number} value @param {string} unit */
function amount(value, unit) {
  if (unit === "duration") return value === 0 ? "0" : `${value / 1000} s`;
  const power = unit === "size" && value > 0 ? [3, 2, 1].find((n) => value % 1024 ** n === 0) : 0;
  if (!power) return value.toLocaleString("en-US");
  return `${value / 1024 ** power} ${["", "KiB", "MiB", "GiB"][power]}`;
}

/**
 * @param {string} name
 * @param {import("../../src/core/contract/limits.ts").LimitRow} limit
 */
function limitCells(name, { unit, max, zero, description, effect, ...limit }) {
  const meaning = zero === undefined ? description : `${description} 0 ${zero}.`;
  return [
    [name, ...(limit.aliases ?? [])].map(code).join(", "),
    amount(limit.default, unit),
    max === undefined ? "" : amount(max, unit),
    cell(limit.standard ? `${meaning} Also in \`nats-server\`.` : meaning),
    cell(effect),
  ];
}

const limitsTable = table(
  ["option", "default", "maximum", "what it limits", "when it is reached"],
  [
    ...Object.entries(LIMITS).map(([name, limit]) => limitCells(name, limit)),
    ...Object.entries(ADVANCED_LIMITS).map(([name, limit]) => limitCells(`bounds.${name}`, limit)),
  ],
);

/** docs/reference/limits.md is written by hand, except for the table between its two markers. */
const limits = readFileSync(
  new URL("../../docs/reference/limits.md", import.meta.url),
  "utf8",
).replace(
  /(<!-- limits:start.*?-->)[\s\S]*(<!-- limits:end -->)/,
  (_, start, end) => `${start}\n\n${limitsTable}\n\n${end}`,
);

const files = {
  "docs/reference/limits.md": limits,
  "docs/reference/config.md": withRelativeLinks(text),
  "docs/internals/lifecycle.md": lifecycle,
  "src/config/options-input.ts": optionsInput(),
  "examples/fleet/maintenance.sh": withSpareUpdater(
    readFileSync(new URL("../../examples/fleet/maintenance.sh", import.meta.url), "utf8"),
  ),
};
for (const [name, wanted] of Object.entries(files)) {
  const file = new URL(`../../${name}`, import.meta.url);
  if (!process.argv.includes("--check")) writeFileSync(file, wanted);
  else if (readFileSync(file, "utf8") !== wanted) {
    console.error(`${name} is not current: run npm run docs`);
    process.exitCode = 1;
  }
}
