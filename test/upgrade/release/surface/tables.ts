/** The names that this build keeps in tables: options, commands, protocol texts and a fleet's contract. */
import { Command } from "commander";
import { addGlobalFlags } from "../../../../src/cli/frond/global-flags.ts";
import { VERBS } from "../../../../src/cli/frond/verbs.ts";
import { FLAGS } from "../../../../src/cli/server/flags.ts";
import { FROND_SETTING_DOCS } from "../../../../src/config/frond-settings.ts";
import { describeOptions } from "../../../../src/config/index.ts";
import { snakeCase } from "../../../../src/config/tables/rows.ts";
import { LIMIT_NOTICES } from "../../../../src/core/contract/limits.ts";
import { CLOSED_STATES } from "../../../../src/core/contract/closed-state.ts";
import { WIRE_ERRORS } from "../../../../src/core/protocol/errors.ts";
import * as verbs from "../../../../src/core/protocol/verbs.ts";
import { CONFIG_SUBJECT } from "../../../../src/fleet/contract/change.ts";
import * as fleet from "../../../../src/fleet/contract/names.ts";
import { PROBLEMS } from "../../../../src/fleet/contract/problems.ts";
import { READINGS_STREAM, readingsPrefix } from "../../../../src/fleet/contract/readings.ts";
import { API_ERRORS } from "../../../../src/jetstream/base/error-table.ts";
import { ServiceBlock } from "../../../../src/service/options.ts";

type Option = ReturnType<typeof describeOptions>[number]["options"][number];

/** Every supported option, with the path of its block. */
function allOptions(): [string, Option][] {
  const blocks = describeOptions();
  function* below(path: string, block: string): Generator<[string, Option]> {
    const options = blocks.filter(({ name }) => name === block).flatMap((each) => each.options);
    for (const option of options.filter(({ unsupported }) => !unsupported)) {
      yield [path, option];
      if (option.block !== null) yield* below(`${path}${option.name}.`, option.block);
    }
  }
  return [...below("", "options")];
}

/** Every command of `frond`, with its path. */
function allCommands(): [string, Command][] {
  const program = new Command("frond");
  addGlobalFlags(program);
  for (const add of VERBS) add(program);
  const below = (path: string, command: Command): [string, Command][] => [
    [path, command],
    ...command.commands.flatMap((verb) => below(`${path} ${verb.name()}`, verb)),
  ];
  return below("frond", program);
}

/** Every option of the configuration file by its path, every alias, and the `frond.` keys. */
export function optionNames(): string[] {
  return [
    ...allOptions().flatMap(([path, { name, aliases }]) =>
      [name, ...aliases].map((one) => path + one),
    ),
    ...FROND_SETTING_DOCS.map(({ key }) => `server_metadata.${key}`),
  ];
}

/** The settings of a block of `service.conf`, with their values. */
function settingsOf(path: string, value: unknown): string[] {
  // The wording of this text may change.
  if (path === "service.install_hint") return [path];
  if (typeof value !== "object" || value === null) return [`${path} = ${String(value)}`];
  const below = Object.entries(value).flatMap(([key, one]) =>
    settingsOf(`${path}.${snakeCase(key)}`, one),
  );
  return below.length > 0 ? below : [`${path} = none`];
}

/** The default of every option and `frond.` key, and of each flag of `frond` that has one. */
export function defaults(): string[] {
  return [
    ...allOptions()
      .filter(([, { block }]) => block === null)
      .map(([path, { name, fallback }]) => `${path}${name} = ${fallback || "none"}`),
    ...FROND_SETTING_DOCS.map((row) => `server_metadata.${row.key} = ${row.default}`),
    ...settingsOf("service", new ServiceBlock().options),
    ...allCommands().flatMap(([path, { options }]) =>
      options
        .filter(({ defaultValue }) => defaultValue !== undefined)
        .map(({ long, defaultValue }) => `${path} ${long} = ${JSON.stringify(defaultValue)}`),
    ),
  ];
}

/** Every flag of `frond-server`; every verb, alias, argument position and flag of `frond`. */
export function commandNames(): string[] {
  function* namesOf(command: Command): Generator<string> {
    for (const i of command.registeredArguments.keys()) yield `<${i}>`;
    for (const { short, long } of command.options) {
      for (const flag of [short, long]) if (flag !== undefined) yield flag;
    }
    for (const verb of command.commands) yield* [verb.name(), ...verb.aliases()];
  }
  return [
    ...FLAGS.flatMap(({ names }) => names.map((name) => `frond-server -${name}`)),
    ...allCommands().flatMap(([path, one]) => [...namesOf(one)].map((name) => `${path} ${name}`)),
  ];
}

/** The verbs of each kind of link, the `-ERR` texts, the close reasons and JetStream's errors. */
export function protocolNames(): string[] {
  const links = {
    client: verbs.CLIENT_VERBS,
    leaf: verbs.LEAF_VERBS,
    route: verbs.ROUTE_VERBS,
    gateway: verbs.GATEWAY_VERBS,
  };
  return [
    ...Object.entries(links).flatMap(([kind, all]) => all.map(({ verb }) => `${kind} ${verb}`)),
    ...Object.values(WIRE_ERRORS).map(({ text }) => `-ERR ${text}`),
    ...CLOSED_STATES.map((reason) => `close reason ${reason}`),
    ...Object.values(API_ERRORS).map((row) => `JetStream error ${Object.values(row).join(" ")}`),
  ];
}

/** The limits that `/linkz` and the metrics name when they are reached. */
export const limitNames = (): string[] => Object.keys(LIMIT_NOTICES).map((name) => `limit ${name}`);

/** A fleet's streams, subjects, permissions and problem codes. */
export function fleetNames(): string[] {
  const streams = [fleet.COMMANDS_STREAM, fleet.STATUS_STREAM, fleet.RESULTS_STREAM];
  return [
    ...[...streams, READINGS_STREAM].map((name) => `stream ${name}`),
    ...[
      CONFIG_SUBJECT,
      fleet.deliverSubject("NAME"),
      fleet.statusSubject("NAME"),
      fleet.resultSubject("NAME", "ID"),
      fleet.receiptSubject("NAME", 1000),
      `${readingsPrefix("NAME")}>`,
    ].map((subject) => `subject ${subject}`),
    ...Object.entries(fleet.devicePermissions("NAME")).flatMap(([right, subjects]) =>
      subjects.map((subject) => `device may ${right} ${subject}`),
    ),
    ...Object.entries(PROBLEMS).map(([code, { scope }]) => `problem of a ${scope} ${code}`),
  ];
}
