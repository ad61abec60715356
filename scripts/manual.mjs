/**
 * Fills the generated sections of the manual: the command reference, the members of the library and
 * the benchmark results. A section stands between `<!-- name -->` and `<!-- /name -->`. With --check
 * it only reports whether they are current.
 */
import { readFileSync, writeFileSync } from "node:fs";
import ts from "@typescript/typescript6";
import { format } from "oxfmt";
import { short } from "../bench/lib/report.mjs";
import { createProgram } from "../dist/src/cli/frond/program.js";
import { usageText } from "../dist/src/cli/server/usage.js";

/** @typedef {import("../bench/lib/report.mjs").RecordedRow} RecordedRow */
/** @typedef {import("../bench/lib/statistics.mjs").Line} Line */

const path = (/** @type {string} */ name) => new URL(`../${name}`, import.meta.url);
const read = (/** @type {string} */ name) => readFileSync(path(name), "utf8");

/** @param {string[]} head @param {string[][]} rows */
function table(head, rows) {
  const cell = (/** @type {string} */ text) => text.replaceAll("|", "\\|").replace(/\s+/g, " ");
  const lines = [head, head.map(() => "---"), ...rows];
  return lines.map((cells) => `| ${cells.map(cell).join(" | ")} |`).join("\n");
}

/**
 * A command with its flags, followed by its subcommands.
 * @param {import("commander").Command} command
 * @param {string} name
 * @returns {string[]}
 */
function commandSections(command, name) {
  const help = command.createHelp();
  const flags = command.options
    .filter((option) => !option.hidden && option.description !== "")
    .map((option) => [`\`${option.flags}\``, help.optionDescription(option)]);
  const flagTable = flags.length > 0 ? [table(["Flag", "Meaning"], flags)] : [];
  const below = command.commands.flatMap((sub) => commandSections(sub, `${name} ${sub.name()}`));
  if (command.parent === null) return ["These flags apply to every verb.", ...flagTable, ...below];
  if (below.length > 0 && flags.length === 0) return below;
  const usage = [name, ...command.registeredArguments.map(argumentText)].join(" ");
  const [summary = ""] = command.description().split("\n");
  const aliases = command.aliases().map((alias) => ` Alias: \`${alias}\`.`);
  const text = `${summary.replace(/\.?$/, ".")}${aliases.join("")}`;
  return [`### \`${usage}\``, text, ...flagTable, ...below];
}

/** @param {import("commander").Argument} argument */
function argumentText(argument) {
  const name = `${argument.name()}${argument.variadic ? "..." : ""}`;
  return argument.required ? `<${name}>` : `[${name}]`;
}

/** The documented members of a class or interface of the library. @param {string} name */
function memberTable(name) {
  const source = ts.createSourceFile(
    "frond.d.ts",
    read("api/frond.d.ts"),
    ts.ScriptTarget.Latest,
    true,
  );
  const type = source.statements
    .filter((node) => ts.isClassDeclaration(node) || ts.isInterfaceDeclaration(node))
    .find((node) => node.name?.text === name);
  if (type === undefined) throw new Error(`api/frond.d.ts does not declare ${name}`);
  const rows = [...type.members].flatMap((member) => {
    const doc = ts.getJSDocCommentsAndTags(member).find(ts.isJSDoc)?.comment;
    if (doc === undefined) return [];
    const parameters = ts.isMethodDeclaration(member)
      ? `(${member.parameters.map((p) => `${p.name.getText()}${p.questionToken ? "?" : ""}`).join(", ")})`
      : "";
    const text = (ts.getTextOfJSDocComment(doc) ?? "").replaceAll(/\{@link (\S+?) ?\}/g, "`$1`");
    return [[`\`${member.name?.getText()}${parameters}\``, text]];
  });
  return table(["Name", "Description"], rows);
}

/** @type {RecordedRow[]} */
const newest = JSON.parse(read("bench/results/node-26.json"));
/** @type {RecordedRow[]} */
const oldest = JSON.parse(read("bench/results/node-20.json"));

/** @param {Line["frond"]} side @param {string} unit */
const median = (side, unit) => (side === null ? "-" : `${short(side.median)} ${unit}`);
/** @param {Line | undefined} line */
const ratio = (line) => (typeof line?.ratio === "number" ? `${line.ratio.toFixed(2)}x` : "");
/** @param {RecordedRow["run"]} run */
const describe = (run) =>
  `${run.date}, Frond ${run.frond}, nats-server ${run.other}, ${run.machine}; ` +
  (run.rounds === 1 ? "one round" : `medians of ${run.rounds} rounds`);

function results() {
  const runs = [...new Set([...newest, ...oldest].map(({ run }) => describe(run)))];
  const rows = newest.flatMap(({ row, lines, run }) =>
    lines.map((line, i) => {
      const old = oldest.find((other) => other.row === row);
      const onOld = old?.lines[i];
      const numbers = [run, old?.run].flatMap((r) => (r ? runs.indexOf(describe(r)) + 1 : []));
      return [
        line.label,
        median(line.frond, line.unit),
        median(line.other, line.unit),
        ratio(line),
        line.pass === false ? `${line.target}, **missed**` : line.target,
        ratio(onOld) || median(onOld?.frond ?? null, line.unit),
        numbers.join(", "),
      ];
    }),
  );
  return [
    "The last column names the runs that a row comes from. A ratio from one round may be off by a quarter.",
    runs.map((text, i) => `${i + 1}. ${text}.`).join("\n"),
    table(["Work", "Frond", "nats-server", "Ratio", "Target", "On Node 20", "Runs"], rows),
  ].join("\n\n");
}

/** The README's figures: the label of a benchmark line, and its name in the README. */
const HEADLINES = {
  "1:1, 128 B": "One publisher, one subscriber, 128 B",
  "leaf to hub, TLS, 128 B": "Leaf to hub, TLS and default compression, 128 B",
  "request-reply across a leaf, TLS: p50": "Request across that leaf link, median",
  "JetStream publish, 128 B, file": "Publish to a file stream, 128 B",
  "a server with a leaf link, idle: memory": "Memory of an idle leaf node",
  "start of the process to INFO": "Start of the process",
};

function headlines() {
  const lines = newest.flatMap((row) => row.lines);
  const rows = Object.entries(HEADLINES).map(([label, title]) => {
    const line = lines.find((one) => one.label === label);
    if (line === undefined) throw new Error(`no benchmark result for "${label}"`);
    return [title, median(line.frond, line.unit), median(line.other, line.unit), ratio(line)];
  });
  const intro =
    "Measured side by side on two shared cores and the newest Node. Above 1x, Frond is better.";
  return `${intro}\n\n${table(["Work", "Frond", "nats-server", "Ratio"], rows)}`;
}

const PAGES = {
  "README.md": { speed: headlines() },
  "docs/performance.md": { results: results() },
  "docs/api.md": { StartOptions: memberTable("StartOptions"), Server: memberTable("Server") },
  "docs/cli.md": {
    "frond-server": `\`\`\`text\n${usageText().trim()}\n\`\`\``,
    frond: commandSections(createProgram(), "frond").join("\n\n"),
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
  if (!process.argv.includes("--check")) writeFileSync(path(page), code);
  else if (code !== read(page)) {
    console.error(`${page} is not current: run npm run docs`);
    process.exitCode = 1;
  }
}
