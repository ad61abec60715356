/** `frond fleet WORD` filters the list. A word that later became a verb still does, without the verb's arguments. */
import { existsSync } from "node:fs";
import type { Command } from "commander";
import { CliError } from "../../errors.ts";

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

/**
 * Removes the verb from `fleet` if the words after "fleet" are a filter, so that the default command
 * gets them. Returns a note for a user who meant the verb, or "".
 */
export function preferFilter(fleet: Command, list: Command, words: readonly string[]): string {
  const [word = "", ...rest] = words;
  const verb = fleet.commands.find((one) => one.name() === word);
  if (verb === undefined || !FORMER_FILTERS.has(word)) return "";
  const { operands, unknown } = list.parseOptions(rest);
  const [first] = operands;
  if (unknown.length > 0 || (first !== undefined && isArgumentOf(verb, first))) return "";
  Object.assign(fleet, { commands: fleet.commands.filter((one) => one !== verb) });
  const help = `See "frond fleet ${word} --help".`;
  return word === "revoke"
    ? `Nothing was revoked: without a fleet's folder, "revoke" filters the list of devices. ${help}`
    : `Without its arguments, "${word}" filters the list of devices. ${help}`;
}

/**
 * After a flag of the list, a verb is an ordinary word of the filter. Throws if that would let a
 * revocation exit with 0. `first` is the word after "fleet".
 */
export function refuseRevokeAsFilter(first: string, filter: readonly string[]): void {
  if (!first.startsWith("-") || filter[0] !== "revoke" || filter.length < 2) return;
  throw new CliError(
    'nothing was revoked: "revoke" must follow "fleet" directly. To filter the list, use "frond fleet ls"',
  );
}

function isArgumentOf(verb: Command, word: string): boolean {
  return !verb.options.some(({ mandatory }) => mandatory) || existsSync(word);
}
