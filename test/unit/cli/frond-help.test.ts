/** What `--help` shows can be typed. */
import { deepEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import type { Command } from "commander";
import { createProgram } from "../../../src/cli/frond/program.ts";
import { VERBS } from "../../../src/cli/frond/verbs.ts";

const below = (command: Command): Command[] => [command, ...command.commands.flatMap(below)];

test("each flag accepts the default that its help shows", () => {
  let checked = 0;
  for (const command of below(createProgram(VERBS))) {
    for (const option of command.options) {
      if (option.parseArg === undefined || typeof option.defaultValue !== "number") continue;
      const help = command.createHelp().optionDescription(option);
      const shown = /default: ([^)]+)\)$/.exec(help)?.[1] ?? "";
      deepEqual(option.parseArg(shown, undefined), option.defaultValue, `${option.flags}: ${help}`);
      checked += 1;
    }
  }
  ok(checked > 20);
});

test("each command of a fleet has an example, whose flags it accepts", () => {
  const fleet = createProgram(VERBS).commands.find((verb) => verb.name() === "fleet");
  ok(fleet !== undefined && fleet.commands.length > 0);
  for (const command of fleet.commands) {
    let help = "";
    command.configureOutput({ writeOut: (text) => void (help += text) }).outputHelp();
    const words = /^Example:\n {2}(?:sudo )?frond fleet (.+)$/m.exec(help)?.[1]?.split(" ") ?? [];
    deepEqual(words[0], command.name());
    deepEqual(command.exitOverride().parseOptions(words.slice(1)).unknown, []);
  }
});
