/** Declares the commands for a fleet that lives in a hub's streams. */
import { type Command, Option } from "commander";
import { target } from "../../../client/connect.ts";
import { byteSize, countOf, duration, moment } from "../../../flags.ts";
import { NAMES_FLAG, readNames } from "../../../text/names.ts";
import type { AddOptions, InitOptions, PruneOptions } from "../../../../../office/manager/index.ts";
import type { AuditFlags } from "../readings/audit.ts";
import type { ReadingsFlags } from "../readings/print.ts";
import type { RequestFlags, ResultFlags } from "./requests.ts";
import { ignoreOption } from "../readings/ignore.ts";
import type { ServeFlags } from "./serve.ts";

const DEFAULT_PORT = 8223;

export function addStreamCommands(fleet: Command): void {
  const init = fleet
    .command("init")
    .description("Create the streams of a fleet in the login's account, or change them")
    .argument("[names...]", "Devices to add")
    .option("--max-age <duration>", "How long a command stays valid (default: 7d)", duration)
    .option("--max-bytes <size>", "Limit on the size of all stored commands", byteSize)
    .option("--results-max-bytes <size>", "Limit on the size of all stored results", byteSize)
    .option("--replicas <number>", "Copies of each stream (default: 3 if the hub can)", countOf)
    .option("--subjects <subject...>", "A device's commands (default: commands.{{name()}}.>)")
    .addHelpText("after", "\nExample:\n  frond fleet init pump-1 pump-2 --max-age 3d");
  // Imported lazily, so that other commands do not load the server's code.
  init.action(async (names: string[], flags: InitOptions) =>
    (await import("./run.ts")).init(
      target(init),
      names.length > 0 ? await readNames(names) : [],
      flags,
    ),
  );
  const add = fleet
    .command("add")
    .description("Create the consumers that deliver the commands of new devices")
    .argument("[names...]", "The names of the devices' logins")
    .option(...NAMES_FLAG)
    .option(
      "--replicas <number>",
      "Copies of each consumer (default: the stream's, or 1 above 1,000 devices)",
      countOf,
    )
    .addHelpText("after", "\nExample:\n  frond fleet add --names devices.txt");
  add.action(async (names: string[], flags: AddOptions & { names?: string }) =>
    (await import("./run.ts")).add(target(add), await readNames(names, flags.names), flags),
  );
  addRequestCommands(fleet);
  addReadings(fleet);
  addAudit(fleet);
  const serve = fleet
    .command("serve")
    .description("Serve the devices, requests and /metrics of a fleet over HTTP, without a login")
    .option("--host <host>", "The address to listen on", "127.0.0.1")
    .option("--port <port>", "The port to listen on, or 0 for any", countOf, DEFAULT_PORT)
    .option("--readings", "Also show and chart the readings, and watch for silent sensors")
    .addOption(ignoreOption("--readings"))
    .option("--allow-host <name...>", "The host names under which a proxy serves the pages")
    .addHelpText("after", "\nExample:\n  frond fleet serve --readings");
  serve.action(async (flags: ServeFlags) => (await import("./run.ts")).serve(target(serve), flags));
}

function addAudit(fleet: Command): void {
  const audit = fleet
    .command("audit")
    .description("Check that the hub has every reading of a period; exit with 0 if it has")
    .argument("[names...]", "Devices, or patterns such as 'pump-*' (default: all)")
    .requiredOption("--since <time>", "Published since this age or date (UTC)", moment)
    .option("--until <time>", "Published before this age or date (UTC)", moment)
    .option("--repair", "Ask the devices for the readings that the hub lacks")
    .option("-j, --json", "Print an array with each device's state and gaps")
    .addHelpText("after", "\nExample:\n  frond fleet audit --since 7d --repair");
  audit.action(async (names: string[], flags: AuditFlags) =>
    (await import("../readings/audit.ts")).audit(target(audit), names, flags),
  );
}

function addReadings(fleet: Command): void {
  const readings = fleet
    .command("readings")
    .description("Print the last value, time and age of each of a device's subjects")
    .argument("<name>", "The device; with --csv, '*' selects all")
    .argument(
      "[subject]",
      "What follows telemetry.NAME., or an MQTT topic; may have wildcards",
      ">",
    )
    .option("-j, --json", "Print an array of readings")
    .addOption(
      new Option("--csv", "Print all readings, with one row for each value").conflicts("json"),
    )
    .option("--since <time>", "With --csv: published since this age or date (UTC)", moment)
    .option("--until <time>", "With --csv: published before this age or date (UTC)", moment)
    .addHelpText("after", "\nExample:\n  frond fleet readings pump-1 tank.level --csv --since 7d");
  readings.action(async (name: string, subject: string, flags: ReadingsFlags) => {
    const { printCsv, printReadings } = await import("../readings/print.ts");
    await (flags.csv === true ? printCsv : printReadings)(target(readings), name, subject, flags);
  });
}

function addRequestCommands(fleet: Command): void {
  const json = ["-j, --json", "Print an array with each device's state and answer"] as const;
  const request = fleet
    .command("request")
    .description("Send a request that waits for its devices, and print their answers")
    .argument("<name>", "A device, or a pattern such as 'pump-*'; leave it out with --names")
    .argument("[subject]", "What follows commands.NAME.")
    .argument("[body]", "The payload")
    .usage("[options] <name> <subject> [body]")
    .option(...NAMES_FLAG)
    .option("--file <path>", "Read the payload from this file; - for standard input")
    .option("--id <id>", "Its ID; a repeat sends only what is missing (default: random)")
    .option("--ttl <duration>", "When it expires (default: the fleet's --max-age)", duration)
    .option("--attempts <number>", "Handovers to a program that crashes (default: 3)", countOf)
    .option("--answer-timeout <duration>", "A program's time to answer (default: 10m)", duration)
    .option("--no-answer", "Hand it once to a subscriber that never answers, such as a lamp")
    .option("--no-wait", "Print the ID, and do not wait")
    .option(...json)
    .addHelpText(
      "after",
      "\nExample:\n  frond fleet request 'pump-*' valve close --id shut --ttl 1d",
    );
  request.action(async () =>
    (await import("./requests.ts")).request(
      target(request),
      request.args,
      request.opts<RequestFlags>(),
    ),
  );
  const result = fleet
    .command("result")
    .description("Print the states and answers of a request; exit with 0 if all are done")
    .argument("<id>", "The request's ID")
    .option("--wait", "Wait until it has ended at all devices")
    .option(...json)
    .addHelpText("after", "\nExample:\n  frond fleet result shut --wait");
  result.action(async (id: string, flags: ResultFlags) =>
    (await import("./requests.ts")).result(target(result), id, flags),
  );
  const cancel = fleet
    .command("cancel")
    .description("Withdraw a request where the hub has not sent it")
    .argument("<id>", "The request's ID")
    .option("--force", "Also stop repeating it to devices that have not acknowledged it")
    .option(...json)
    .addHelpText("after", "\nExample:\n  frond fleet cancel shut");
  cancel.action(async (id: string, flags: ResultFlags) =>
    (await import("./requests.ts")).cancel(target(cancel), id, flags),
  );
  const prune = fleet
    .command("prune")
    .description("Delete the commands that devices have taken")
    .option(
      "--results <age>",
      "Also delete the results of requests that ended this long ago",
      duration,
    )
    .option("--include-open", "Also delete old answers of requests that are still open elsewhere")
    .addHelpText("after", "\nExample:\n  frond fleet prune --results 1d");
  prune.action(async (flags: PruneOptions) =>
    (await import("./requests.ts")).prune(target(prune), flags),
  );
}
