/**
 * Fills the generated sections of the manual: the command reference, the members of the library, a
 * fleet's problems and the benchmark results. A section stands between `<!-- name -->` and
 * `<!-- /name -->`. With --check it only reports whether they are current.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { posix } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { format } from "oxfmt";
import {
  capacityCells,
  monthCells,
  monthText,
  yearlyWritesText,
} from "../../bench/lib/derived.mjs";
import {
  allCells,
  chart,
  conditionsText,
  failures,
  headlineCells,
  hubCells,
  overlapText,
  releasesText,
  runText,
  slowLinkCells,
  topicCells,
  withAndWithoutCells,
} from "../../bench/lib/pages.mjs";
import { createProgram } from "../../src/cli/frond/program.ts";
import { VERBS } from "../../src/cli/frond/verbs.ts";
import { usageText } from "../../src/cli/server/usage.ts";
import { PROBLEMS } from "../../src/fleet/contract/problems.ts";
import { eventCells, memberCells } from "./library-tables.mjs";

const path = (/** @type {string} */ name) => new URL(`../../${name}`, import.meta.url);
const read = (/** @type {string} */ name) => readFileSync(path(name), "utf8");

/** @param {string[]} head @param {string[][]} rows */
function table(head, rows) {
  const cell = (/** @type {string} */ text) => text.replaceAll("|", "\\|").replace(/\s+/g, " ");
  const lines = [head, head.map(() => "---"), ...rows];
  return lines.map((cells) => `| ${cells.map(cell).join(" | ")} |`).join("\n");
}

/** @typedef {import("commander").Command} Command */
/** @typedef {{ name: string, usage: string, meaning: string }} Flag */

/** @param {Command} command @returns {Flag[]} */
function flagsOf(command) {
  const help = command.createHelp();
  return command.options
    .filter((option) => !option.hidden && option.description !== "")
    .map((option) => ({
      name: `\`${option.long ?? option.short}\``,
      usage: `\`${option.flags}\``,
      meaning: help.optionDescription(option),
    }));
}

/** @param {Command} command @returns {Flag[]} */
const flagsBelow = (command) =>
  command.commands.flatMap((sub) => [...flagsOf(sub), ...flagsBelow(sub)]);

/** @param {Flag[]} flags */
const flagTable = (flags) =>
  table(
    ["Flag", "Meaning"],
    flags.map(({ usage, meaning }) => [usage, meaning]),
  );

/**
 * A verb with its commands. The flags that several of them have are described once, before them.
 * @param {Command} verb
 */
function verbSections(verb) {
  const name = `frond ${verb.name()}`;
  const all = flagsBelow(verb);
  // If a flag has two meanings, the commands with the second one describe it themselves.
  const shared = all
    .filter((flag) => all.some((other) => other !== flag && isDeepStrictEqual(other, flag)))
    .filter((flag, i, repeated) => repeated.findIndex((other) => other.name === flag.name) === i);
  if (shared.length < 2) return commandSections(verb, name, [], "");
  return [
    `### Shared flags of \`${name}\``,
    flagTable(shared),
    ...commandSections(verb, name, shared, `#shared-flags-of-frond-${verb.name()}`),
  ];
}

/**
 * A command with its flags, followed by its subcommands.
 * @param {Command} command
 * @param {string} name
 * @param {Flag[]} shared the flags that the section at `anchor` describes
 * @param {string} anchor
 * @returns {string[]}
 */
function commandSections(command, name, shared, anchor) {
  const flags = flagsOf(command);
  const below = command.commands.flatMap((sub) =>
    commandSections(sub, `${name} ${sub.name()}`, shared, anchor),
  );
  if (below.length > 0 && flags.length === 0) return below;
  const own = flags.filter((flag) => !shared.some((other) => isDeepStrictEqual(other, flag)));
  const named = flags.filter((flag) => !own.includes(flag)).map((flag) => flag.name);
  const usage = [name, ...command.registeredArguments.map(argumentText)].join(" ");
  const [summary = ""] = command.description().split("\n");
  const aliases = command.aliases().map((alias) => `\`${alias}\``);
  const sentences = [summary.replace(/\.?$/, ".")];
  if (aliases.length > 0)
    sentences.push(`${aliases.length > 1 ? "Aliases" : "Alias"}: ${aliases.join(", ")}.`);
  if (named.length > 0) sentences.push(`[Shared flags](${anchor}): ${named.join(", ")}.`);
  return [
    `### \`${usage}\``,
    sentences.join(" "),
    ...exampleOf(command),
    ...(own.length > 0 ? [flagTable(own)] : []),
    ...below,
  ];
}

/** The example at the end of a command's `--help`, as a code block. @param {Command} command */
function exampleOf(command) {
  let help = "";
  command.configureOutput({ writeOut: (text) => void (help += text) }).outputHelp();
  const example = /^Example:\n {2}(.+)$/m.exec(help)?.[1];
  return example === undefined ? [] : [`\`\`\`sh\n${example}\n\`\`\``];
}

/** @param {import("commander").Argument} argument */
function argumentText(argument) {
  const name = `${argument.name()}${argument.variadic ? "..." : ""}`;
  return argument.required ? `<${name}>` : `[${name}]`;
}

/** @param {string[][]} cells */
const tableOf = ([head = [], ...rows]) => table(head, rows);
/** @param {string[][]} cells */
const recordedTable = (cells) =>
  cells.length > 1 ? tableOf(cells) : "The recorded run does not have these rows.";

/** Marks up the commands, subjects, options and pages in a remedy. @param {string} remedy */
const remedyText = (remedy) =>
  remedy.replaceAll(
    /"([^"]+)"|docs\/([\w/.#-]+)|\w+ \{ \w+ \}|\w+[._][\w.*>]+/g,
    (name, command, page) =>
      page ? `[${posix.basename(page)}](../${page})` : `\`${command ?? name}\``,
  );

const problemRows = Object.entries(PROBLEMS).map(([code, { scope, meaning, remedy }]) => [
  `\`${code}\``,
  scope,
  `${meaning}.`,
  `${remedyText(remedy)}.`,
]);

const LIBRARY_TYPES = [
  "StartOptions",
  "Server",
  "ReadyOptions",
  "Remotes",
  "RemoteSnapshot",
  "ProgramSpool",
  "SpoolState",
  "Fleet",
  "FleetFilter",
  "FleetManager",
];

const SIZING_TOPICS = new Set(["full-hub", "running", "large-fleet"]);
const NICHE_TOPICS = new Set(["streams", "fleet", "fronts"]);
/** @param {(name: string) => boolean} isWanted */
const topics = (isWanted) =>
  Object.fromEntries(
    topicCells
      .filter(({ name }) => isWanted(name))
      .map(({ name, cells }) => [name, recordedTable(cells)]),
  );

/** @param {(name: string) => boolean} isWanted */
const cellsOfTopics = (isWanted) =>
  topicCells.filter(({ name }) => isWanted(name)).flatMap(({ cells }) => cells);
const isSizing = (/** @type {string} */ name) => SIZING_TOPICS.has(name);
const isPerformance = (/** @type {string} */ name) => !isSizing(name) && !NICHE_TOPICS.has(name);

const program = createProgram(VERBS);
const PAGES = {
  "README.md": { speed: `${runText(headlineCells)}\n\n${tableOf(headlineCells)}` },
  "docs/reference/performance.md": {
    results: tableOf(slowLinkCells),
    run: `${runText([...slowLinkCells, ...cellsOfTopics(isPerformance)])} ${conditionsText}`,
    ...topics(isPerformance),
  },
  "bench/results/README.md": {
    results: [releasesText(allCells), "", tableOf(allCells), "", overlapText, "", ...failures].join(
      "\n",
    ),
    hubs: recordedTable(hubCells),
    "without-fronts": recordedTable(withAndWithoutCells),
    ...topics((name) => NICHE_TOPICS.has(name)),
  },
  "docs/library/api-reference.md": {
    ...Object.fromEntries(LIBRARY_TYPES.map((name) => [name, tableOf(memberCells(name))])),
    ServerEvent: tableOf([
      ...eventCells("ServerEvent"),
      ...eventCells("LinkFailedEvent").slice(1),
      ...eventCells("SpoolDiscardedEvent").slice(1),
    ]),
  },
  "docs/fleets/sizing.md": {
    capacity: tableOf(capacityCells()),
    releases: releasesText(cellsOfTopics(isSizing)),
    yearly: yearlyWritesText(),
    ...topics(isSizing),
  },
  "docs/links/slow-links.md": { month: `${tableOf(monthCells())}\n\n${monthText()}` },
  "docs/operating/troubleshooting.md": {
    problems: table(["Code", "Scope", "Meaning", "Remedy"], problemRows),
  },
  "docs/reference/cli.md": {
    "frond-server": `\`\`\`text\n${usageText().trim()}\n\`\`\``,
    frond: [
      "These flags apply to every verb.",
      flagTable(flagsOf(program)),
      ...program.commands.flatMap(verbSections),
    ].join("\n\n"),
  },
};

for (const [page, sections] of Object.entries(PAGES)) {
  let text = read(page);
  for (const [name, content] of Object.entries(sections)) {
    const section = new RegExp(`(<!-- ${name} -->)[\\s\\S]*(<!-- /${name} -->)`);
    if (!section.test(text)) throw new Error(`${page} has no section "${name}"`);
    text = text.replace(section, (_, start, end) => `${start}\n\n${content}\n\n${end}`);
  }
  const { code } = await format(page, text, { printWidth: 100 });
  update(page, code);
}
update("docs/reference/performance.svg", chart());

/** @param {string} page @param {string} code */
function update(page, code) {
  if (!process.argv.includes("--check")) writeFileSync(path(page), code);
  else if (code !== read(page)) {
    console.error(`${page} is not current: run npm run docs`);
    process.exitCode = 1;
  }
}
