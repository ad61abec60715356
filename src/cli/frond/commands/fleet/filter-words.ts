/** `frond fleet WORD` filters the list. A word that later became a verb still does, without the verb's arguments. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import { printable } from "../../../../core/index.ts";

/** Scripts rely on the older verbs to fail without their arguments. */
const FORMER_FILTERS = new Set([
  "create",
  "issue",
  "install",
  "push",
  "readings",
  "key",
  "sign",
  "revoke",
]);

export interface VerbAsFilter {
  /** For a user who meant the verb. */
  readonly note: string;
  /** The error if the filter finds no device. A revocation with a wrong folder must not look like a success. */
  readonly ifEmpty?: string;
}

/**
 * Removes the verb from `fleet` if the words after "fleet" are a filter, so that the default command
 * gets them. Returns null if they are none, or have no verb.
 */
export function preferFilter(
  fleet: Command,
  list: Command,
  words: readonly string[],
): VerbAsFilter | null {
  const [word = "", ...rest] = words;
  const verb = fleet.commands.find((one) => one.name() === word);
  if (verb === undefined || !FORMER_FILTERS.has(word)) return null;
  const { operands, unknown } = list.parseOptions(rest);
  const [first] = operands;
  if (unknown.length > 0 || (first !== undefined && isArgumentOf(verb, first))) return null;
  Object.assign(fleet, { commands: fleet.commands.filter((one) => one !== verb) });
  const help = `See "frond fleet ${word} --help".`;
  if (word !== "revoke" || first === undefined)
    return { note: `Without its arguments, "${word}" filters the list of devices. ${help}` };
  return {
    note: `Without a fleet's folder, "revoke" filters the list of devices, and revokes nothing. ${help}`,
    // The verb has none of the list's flags.
    ...(operands.length === rest.length && {
      ifEmpty: printable(`nothing was revoked: ${first} is not a fleet's folder`),
    }),
  };
}

function isArgumentOf(verb: Command, word: string): boolean {
  if (verb.name() === "revoke") return existsSync(join(word, "fleet.json"));
  return !verb.options.some(({ mandatory }) => mandatory) || existsSync(word);
}
