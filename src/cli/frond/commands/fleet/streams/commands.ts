/** Declares `frond fleet init`, `add` and `serve`, for a fleet that lives in a hub's streams. */
import type { Command } from "commander";
import { target } from "../../../client/connect.ts";
import { byteSize, countOf, duration } from "../../../flags.ts";
import type { AddOptions, InitOptions } from "../../../../../fleet/manager/index.ts";
import type { ServeFlags } from "./serve.ts";

const DEFAULT_PORT = 8223;

export function addStreamCommands(fleet: Command): void {
  const init = fleet
    .command("init")
    .description("Create the streams of a fleet in the login's account, or change them")
    .argument("[names...]", "Devices to add")
    .option("--max-age <duration>", "How long a command stays valid (default: 7d)", duration)
    .option("--max-bytes <size>", "Limit on the size of all stored commands", byteSize)
    .option("--replicas <number>", "Copies of each stream (default: 3 if the hub can)", countOf)
    .option("--subjects <subject...>", "A device's commands (default: commands.{{name()}}.>)");
  // Imported lazily, so that other commands do not load the server's code.
  init.action(async (names: string[], flags: InitOptions) =>
    (await import("./run.ts")).init(target(init), names, flags),
  );
  const add = fleet
    .command("add")
    .description("Create the consumers that deliver the commands of new devices")
    .argument("<names...>", "The names of the devices' logins")
    .option(
      "--replicas <number>",
      "Copies of each consumer (default: the stream's, or 1 above 1,000 devices)",
      countOf,
    );
  add.action(async (names: string[], flags: AddOptions) =>
    (await import("./run.ts")).add(target(add), names, flags),
  );
  const serve = fleet
    .command("serve")
    .description("Serve the device list and /metrics of a fleet over HTTP, without a login")
    .option("--host <host>", "The address to listen on", "127.0.0.1")
    .option("--port <port>", "The port to listen on, or 0 for any", countOf, DEFAULT_PORT);
  serve.action(async (flags: ServeFlags) => (await import("./run.ts")).serve(target(serve), flags));
}
