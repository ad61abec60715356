/**
 * Loads every configuration of the manual, the examples and the packages as printed. None may need a
 * login at one port and admit the network without one at another, unless `EXPLAINED` lists it.
 */
import { deepEqual, equal, ok } from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { test } from "node:test";
import { OptionsSource } from "../../../src/cli/server/options-source.ts";
import { overridesOf } from "../../../src/cli/server/overrides.ts";
import { parseFlags } from "../../../src/cli/server/parse-flags.ts";
import {
  type ConfigHost,
  describeOptions,
  loadConfigText,
  type Options,
  validateOptions,
} from "../../../src/config/index.ts";
import { portAccess } from "../../../src/server/listen/open-ports.ts";
import { admissionTable } from "../../../src/server/login/auth-options.ts";
import { isLocal } from "../../../src/transports/address-format.ts";
import { repoPath } from "../../support/root.ts";
import { TestOffice } from "./fleet-setup/office.ts";

/** By file, the open ports of each such configuration, and the words with which the file gives the reason. */
const EXPLAINED: Record<string, { open: string[][]; reason: string }> = {
  "examples/deploy/hub.conf": { open: [["clients"]], reason: "publishes it only on 127.0.0.1" },
};

const office = new TestOffice();
const hub = await office.create();
const device = office.device();

const OPERATOR = /eyJ[\w.-]+/.exec(hub.files["accounts.conf"] ?? "")?.[0] ?? "";

/** Includes and operators are the files that `frond fleet create` generates. Certificates are not read. */
const HOST: ConfigHost = {
  readFile: (path) =>
    path.endsWith(".jwt") ? OPERATOR : (hub.files[path] ?? device.files[`config/${path}`] ?? ""),
  env: (name) => (name.endsWith("URL") ? "nats://hub" : "value"),
  join: (_, name) => basename(name),
  dirname: () => "",
  sha256: () => "",
};

/** The places for a fragment that has no port, and so is only checked for errors. */
const REMOTE = 'url: "nats://hub"';
const ENCLOSURES = [
  "leafnodes { remotes: [ % ] }",
  `server_name: a, leafnodes { remotes: [{ ${REMOTE}, % }] }`,
  `leafnodes { remotes: [{ ${REMOTE}, tls { % } }] }`,
  `leafnodes { remotes: [{ ${REMOTE}, spool { subjects: [">"], % } }] }`,
  "jetstream { streams: [ % ] }",
];

const textOf = (file: string): string => readFileSync(repoPath(file), "utf8");
const filesIn = (folder: string, name: RegExp): string[] =>
  readdirSync(repoPath(folder), { recursive: true, encoding: "utf8" })
    .filter((file) => name.test(file) && !file.includes("node_modules"))
    .map((file) => join(folder, file).replaceAll("\\", "/"));
const PAGES = ["README.md", ...["docs", "examples"].flatMap((dir) => filesIn(dir, /\.md$/))];

const NAMES = describeOptions().flatMap(({ options }) =>
  options.flatMap(({ name, aliases }) => [name, ...aliases]),
);
const SETTING = new RegExp(`^(?:\\{ )?(?:${NAMES.join("|")}) ?[:={[]`, "m");

/** A `text` block right after another block is that block's output. */
function blocksOf(page: string): { language: string; text: string }[] {
  return [...page.matchAll(/^( *)```(\w*).*\n([^]*?)^\1```/gm)]
    .filter(
      ({ index, 2: language }) =>
        language !== "text" || !/```\s*$/.test(page.slice(Math.max(index - 9, 0), index)),
    )
    .map(([, indent, language = "", text = ""]) => ({
      language,
      text: text.replaceAll(new RegExp(`^${indent}`, "gm"), ""),
    }));
}

/** The page's own blocks, and the files that its commands write. */
function configurationsOf(page: string): string[] {
  return blocksOf(page).flatMap(({ language, text }) => {
    if (["", "text", "conf"].includes(language))
      return text.split(/^(?=# \S+\.conf)/m).filter((one) => SETTING.test(one));
    const echoed = text.matchAll(/echo '([^']*)' *>+ *\S+\.conf/g);
    const heredocs = text.matchAll(
      /^cat (?=.*\.conf).*<<-? *'?(?<end>\w+).*\n(?<body>[^]*?)^\k<end>$/gm,
    );
    return [
      ...[...echoed].map(([, one = ""]) => one),
      ...[...heredocs].map(({ groups }) => groups?.["body"] ?? ""),
    ].filter((one) => SETTING.test(one));
  });
}

/** The guide's blocks for sensors belong together, in place of one line of a generated file. */
function withSensorSteps(blocks: readonly string[]): string[] {
  const at = blocks.findIndex((text) => text.startsWith("no_auth_user"));
  const file = device.files["server.conf"] ?? "";
  return blocks.toSpliced(at, 2, file.replace(/^mqtt.*/m, blocks.slice(at, at + 2).join("")));
}

/** Throws if a server would not start with it. */
function load(text: string): Options {
  const { options } = loadConfigText(HOST, text, "example.conf");
  const isForNatsServer = (fault: string) =>
    /^#.*nats-server/.test(text) && fault.startsWith("jetstream cannot be combined");
  deepEqual(
    validateOptions(options).filter((fault) => !isForNatsServer(fault)),
    [],
    text,
  );
  return options;
}

function loadOrNull(text: string): Options | null {
  try {
    return load(text);
  } catch {
    return null;
  }
}

/** The ports that admit the network without a login, if any port needs one. */
function openBesideLogin(options: Options): string[] {
  const ports = portAccess(options, admissionTable(options, false));
  if (!ports.some(({ needsLogin }) => needsLogin)) return [];
  return ports
    .filter(({ host, opening }) => opening !== null && !isLocal(host))
    .map(({ name }) => name);
}

function openPortsOf(text: string): string[] {
  const isFragment = () => ENCLOSURES.some((one) => loadOrNull(one.replace("%", () => text)));
  if (loadOrNull(text) === null && isFragment()) return [];
  return openBesideLogin(load(text));
}

function check(file: string, texts: readonly string[]): void {
  const { open = [], reason = "" } = EXPLAINED[file] ?? {};
  const found = texts.flatMap((text) => {
    const ports = openPortsOf(text);
    return ports.length === 0 ? [] : [{ ports, text }];
  });
  const shown = found.map(({ ports, text }) => `open: ${ports.join(", ")}\n${text}`).join("\n");
  deepEqual(
    found.map(({ ports }) => ports),
    open,
    shown,
  );
  ok(textOf(file).includes(reason), `${file} no longer says why a port is open`);
}

test("the check finds an open port and an invalid option, in a block and in a command", () => {
  const open = "leafnodes { port: 7422, authorization { user: a, password: b } }\n";
  const page = [
    `\n${open}`,
    `sh\necho '${open}' > a.conf\n`,
    `sh\ncat > a.conf <<'END'\n${open}END\n`,
  ]
    .map((block) => `\`\`\`${block}\`\`\`\n`)
    .join("Or:\n");
  deepEqual(configurationsOf(page).map(openPortsOf), [["clients"], ["clients"], ["clients"]]);
  deepEqual(openPortsOf(`listen: "127.0.0.1:4222"\n${open}`), []);
  equal(loadOrNull("mqtt { prot: 1883 }"), null);
});

for (const page of PAGES) {
  const printed = configurationsOf(textOf(page));
  const texts = page === "docs/fleets/fleets.md" ? withSensorSteps(printed) : printed;
  if (texts.length > 0) test(`the configurations of ${page}`, () => check(page, texts));
}

for (const file of [...filesIn("examples", /\.conf$/), "scripts/package/debian/server.conf"])
  test(file, () => check(file, [textOf(file)]));

test("the generated files of a hub and a device", () => {
  for (const { files } of [hub, device]) deepEqual(openPortsOf(files["server.conf"] ?? "?"), []);
});

test("the commands that start a server without a file", () => {
  const lines = PAGES.flatMap((page) => blocksOf(textOf(page)))
    .filter(({ language }) => language === "sh")
    .flatMap(({ text }) => text.match(/(?<=^frond-server )[^#&\n]*/gm) ?? [])
    .map((words) => parseFlags(words.trim().split(/ +/)))
    .filter(({ flags }) => !flags.has("c") && !flags.has("sl"));
  ok(lines.length > 0);
  for (const line of lines)
    deepEqual(openBesideLogin(new OptionsSource(null, overridesOf(line), HOST).load().options), []);
});

// Without a `configFile`, each port of `startServer` is on 127.0.0.1 unless an option says otherwise.
test("the programs give no port an address on the network", () => {
  const programs = [
    ...filesIn("examples", /\.(?:[cm]js|ts)$/).map(textOf),
    ...PAGES.flatMap((page) => blocksOf(textOf(page)).map(({ text }) => text)),
  ].filter((text) => /\b(?:start|test)Server\(/.test(text));
  ok(programs.length > 0);
  for (const text of programs)
    equal(/\b(?:host|listen|configFile): (?!"127\.0\.0\.1[:"]).*/.exec(text)?.[0], undefined, text);
});
