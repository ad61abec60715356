/**
 * `frond doctor -c FILE`: finds common configuration mistakes, including those that a server
 * accepts. With several files it also checks them against each other.
 *
 * The exit code is 1 if there is an error, and 0 if there are only warnings and notes.
 */
import type { Command } from "commander";
import { counted } from "../../../../core/index.ts";
import { placeText } from "../../../../config/config-error.ts";
import type { Examination, Finding, Severity } from "./finding.ts";
import { aligned } from "../../text/peer-text.ts";
import { colour, outLine, toJson } from "../../text/output.ts";

interface Flags {
  readonly ports?: boolean;
  readonly config?: readonly string[];
  readonly natsServer?: readonly string[] | true;
  readonly requireLogin?: boolean;
  readonly quiet?: boolean;
  readonly json?: boolean;
}

export function addDoctor(program: Command): void {
  const command = program
    .command("doctor")
    .description("Find common mistakes in configuration files")
    .option(
      "-c, --config <file...>",
      "The server's file; add its hub's and cluster members' files to check them together",
    )
    .option(
      "--nats-server [file...]",
      "Files that nats-server will run; without a value, those of -c",
    )
    .option(
      "--require-login",
      "Log in to each remote's hub, and fail if it refuses or its certificate is not trusted",
    )
    .option("-q, --quiet", "Leave out notes and the list of ports")
    .option("--ports", "List the ports with --quiet or --json too")
    .option("-j, --json", "Print the result as JSON");
  command.action(async (options: Flags) => {
    const { config = [], natsServer = [] } = options;
    const ofNats = natsServer === true ? config : natsServer;
    const ofFrond = config.filter((file) => !ofNats.includes(file));
    const files = [...ofFrond, ...ofNats];
    if (files.length === 0)
      command.error("error: required option '-c, --config <file...>' not specified");
    // Imported lazily, so that other commands do not load the server's code.
    const { examineWithStores } = await import("./run-checks.ts");
    const { examineHubs } = await import("./fleet.ts");
    const { findings: ofFiles, servers } = await examineWithStores(files, ofNats);
    const ofHubs = await Promise.all(
      ofFrond.map((file) => examineHubs(file, options.requireLogin === true)),
    );
    const findings = [...ofFiles, ...ofHubs.flat()].filter(
      ({ severity }) => options.quiet !== true || severity !== "note",
    );
    const hasPorts = options.ports === true;
    if (options.json === true) printJson(findings, hasPorts ? servers : null);
    else printText(findings, options.quiet === true && !hasPorts ? [] : servers, files);
    if (findings.some(({ severity }) => severity === "error")) process.exitCode = 1;
  });
}

function printJson(findings: readonly Finding[], servers: readonly Examination[] | null): void {
  const rows = findings.map(({ severity, place, problem, why, fix }) => ({
    severity,
    ...(place !== null && { file: place.file, line: place.line, column: place.column }),
    problem,
    why,
    fix,
  }));
  const ports = servers?.flatMap((one) => one.ports.map((port) => ({ file: one.file, ...port })));
  outLine(toJson(ports === undefined ? rows : { findings: rows, ports }));
}

const COLOURS = { error: "red", warning: "yellow", note: "cyan" } as const;

function printText(
  findings: readonly Finding[],
  servers: readonly Examination[],
  files: readonly string[],
): void {
  for (const { severity, place, problem, why, fix } of findings) {
    const where = placeText(place);
    outLine(
      `${where === "" ? "" : `${where}: `}${colour(COLOURS[severity], severity)}: ${problem}`,
    );
    if (why !== "") outLine(`    why: ${why}`);
    if (fix !== "") outLine(`    do:  ${fix}`);
    outLine();
  }
  for (const server of servers) printPorts(server);
  const count = (severity: Severity): number =>
    findings.filter((finding) => finding.severity === severity).length;
  const [errors, warnings, notes] = [count("error"), count("warning"), count("note")];
  const summary =
    findings.length === 0
      ? colour("green", "nothing found")
      : `${counted(errors, "error")}, ${counted(warnings, "warning")}, ${counted(notes, "note")}`;
  outLine(`${files.join(", ")}: ${summary}`);
}

function printPorts({ file, ports }: Examination): void {
  const rows = ports.map(({ name, address, tls, stranger }) => ({
    cells: [name, address, tls],
    state: stranger,
  }));
  outLine(`Ports of ${file}`);
  for (const line of aligned(["PORT", "ADDRESS", "TLS", "A STRANGER GETS"], rows))
    outLine(`  ${line}`);
  outLine();
}
