// Writes docs/config.md, docs/lifecycle.md, the table in docs/limits.md and the option types from the
// tables in the source. With --check it only reports whether they are current.
import { readFileSync, writeFileSync } from "node:fs";
import { describeOptions } from "../dist/src/config/index.js";
import {
  LINK_STATES,
  LINK_PHASES,
  TRANSPORT_STATES,
  TRANSPORT_PHASES,
} from "../dist/src/core/contract/link-state.js";
import { ADVANCED_LIMITS, LIMITS } from "../dist/src/core/contract/limits.js";
import { DIALLER_STATES } from "../dist/src/core/links/dialler.js";
import { SOCKET_LIFE } from "../dist/src/transports/node/tcp/socket-wire.js";
import { optionsInput } from "./options-input.mjs";

/** @param {string} text */
const cell = (text) => text.replaceAll("|", "\\|");
/** @param {string} text */
const code = (text) => (text === "" ? "" : `\`${cell(text)}\``);

/** @typedef {ReturnType<typeof describeOptions>[number]} Block */

/** Limits are described in docs/limits.md, and only named here. @param {Block} block */
function blockText({ name, options }) {
  const title = name === "options" ? "Top level" : `\`${name}\``;
  const inLimits = { options: LIMITS, bounds: ADVANCED_LIMITS }[name] ?? {};
  const named = options.filter((option) => option.name in inLimits);
  const described = options.filter((option) => !named.includes(option));
  const names = named.map((option) => code(option.name)).join(", ");
  const parts = [
    `## ${title}`,
    ...(named.length > 0 ? [`[Limits](limits.md#all-limits) describes ${names}.`] : []),
    ...(described.length > 0 ? [optionTable(described)] : []),
  ];
  return `${parts.join("\n\n")}\n`;
}

/** @param {Block["options"]} options */
function optionTable(options) {
  const rows = options.map((option) => [
    [option.name, ...option.aliases].map(code).join(", "),
    cell(option.kind),
    code(option.fallback),
    option.unsupported ? "-" : option.reload,
    cell(option.doc),
  ]);
  return table(["option", "type", "default", "reload", "meaning"], rows);
}

/**
 * @param {string[]} head
 * @param {string[][]} rows
 */
function table(head, rows) {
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
`;

const text = `${intro}\n${describeOptions().map(blockText).join("\n")}`;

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

const phases = Object.entries(LINK_PHASES).map(([phase, { state, meaning }]) => [
  code(phase),
  code(state),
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

const lifecycle = `# Life cycles of links, remotes and sockets

Generated from the transition tables by \`npm run docs\`; do not edit. An event that a phase does not list is a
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

A leaf node connection that this server wants, whether it is up or not (\`src/core/links/dialler.ts\`).

${drawing(DIALLER_STATES)}

## A socket

Who reads from it (\`src/transports/node/tcp/socket-wire.ts\`).

${drawing(SOCKET_LIFE)}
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
 * @param {import("../src/core/contract/limits.ts").LimitRow} limit
 */
function limitCells(name, { unit, min, max, zero, description, effect, ...limit }) {
  const range = [
    min === undefined ? "" : `from ${min}${min > 0 && unit === "duration" ? " ms" : ""}`,
    max === undefined ? "" : `up to ${amount(max, unit)}`,
  ];
  const meaning = zero === undefined ? description : `${description} 0 ${zero}.`;
  const shownRange = range.join(" ").trim() || "any";
  return [
    [name, ...(limit.aliases ?? [])].map(code).join(", "),
    amount(limit.default, unit),
    shownRange,
    cell(limit.standard ? `${meaning} Also in \`nats-server\`.` : meaning),
    cell(effect),
  ];
}

const limitsTable = table(
  ["option", "default", "range", "what it limits", "when it is reached"],
  [
    ...Object.entries(LIMITS).map(([name, limit]) => limitCells(name, limit)),
    ...Object.entries(ADVANCED_LIMITS).map(([name, limit]) =>
      limitCells(`bounds.${name}`, { min: 1, ...limit }),
    ),
  ],
);

/** docs/limits.md is written by hand, except for the table between its two markers. */
const limits = readFileSync(new URL("../docs/limits.md", import.meta.url), "utf8").replace(
  /(<!-- limits:start.*?-->)[\s\S]*(<!-- limits:end -->)/,
  (_, start, end) => `${start}\n\n${limitsTable}\n\n${end}`,
);

const files = {
  "docs/limits.md": limits,
  "docs/config.md": text,
  "docs/lifecycle.md": lifecycle,
  "src/config/options-input.ts": optionsInput(),
};
for (const [name, wanted] of Object.entries(files)) {
  const file = new URL(`../${name}`, import.meta.url);
  if (!process.argv.includes("--check")) writeFileSync(file, wanted);
  else if (readFileSync(file, "utf8") !== wanted) {
    console.error(`${name} is not current: run npm run docs`);
    process.exitCode = 1;
  }
}
