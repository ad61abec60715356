// Writes docs/config.md, docs/lifecycle.md and the types of options from the tables. With --check it only says whether they are current.
import { readFileSync, writeFileSync } from "node:fs";
import { describeOptions } from "../dist/src/config/index.js";
import { LINK_LIFE } from "../dist/src/core/contract/link-state.js";
import { DIALLER_LIFE } from "../dist/src/core/links/dialler.js";
import { SOCKET_LIFE } from "../dist/src/transports/node/tcp/socket-wire.js";
import { optionsInput } from "./options-input.mjs";

/** @param {string} text */
const cell = (text) => text.replaceAll("|", "\\|");
/** @param {string} text */
const code = (text) => (text === "" ? "" : `\`${cell(text)}\``);

/** @param {ReturnType<typeof describeOptions>[number]} block */
function blockText({ name, options }) {
  const title = name === "options" ? "Top level" : `\`${name}\``;
  const rows = options.map((option) => [
    [option.name, ...option.aliases].map(code).join(", "),
    cell(option.kind),
    code(option.fallback),
    option.unsupported ? "-" : option.reload,
    cell(option.doc),
  ]);
  return `## ${title}\n\n${table(["option", "type", "default", "reload", "meaning"], rows)}\n`;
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

Frond reads the configuration files of \`nats-server\`. Options that are not built yet are refused by name.
A program may give the same options to \`startServer\`, in camelCase (\`maxPayload\`), with durations in
milliseconds. _hot_: a reload changes the option in a running server; _restart_: a reload that would change
it is refused.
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

const lifecycle = `# Lives of links, remotes and sockets

Generated from the tables of transitions by \`npm run docs\`; do not edit. An event that a state does not list is a
defect: it ends the connection at hand, and the log says where.

## A link

A connection of any kind, as the engine sees it (\`src/core/contract/link-state.ts\`).

${drawing(LINK_LIFE)}

## A remote

A leaf node connection that this server wants, whether it is up or not (\`src/core/links/dialler.ts\`).

${drawing(DIALLER_LIFE)}

## A socket

Who reads from it (\`src/transports/node/tcp/socket-wire.ts\`).

${drawing(SOCKET_LIFE)}
`;

const files = {
  "docs/config.md": text,
  "docs/lifecycle.md": lifecycle,
  ...Object.fromEntries(
    Object.entries(optionsInput()).map(([name, text]) => [`src/config/${name}`, text]),
  ),
};
for (const [name, wanted] of Object.entries(files)) {
  const file = new URL(`../${name}`, import.meta.url);
  if (!process.argv.includes("--check")) writeFileSync(file, wanted);
  else if (readFileSync(file, "utf8") !== wanted) {
    console.error(`${name} is not current: run npm run docs`);
    process.exitCode = 1;
  }
}
