/**
 * Reads the flags that every command takes, and their environment variables.
 *
 * A flag overrides its variable, and both override the context. An empty variable counts as unset.
 */
import { existsSync } from "node:fs";
import type { Command } from "commander";
import { parseDuration } from "./text/durations.ts";
import { CliError } from "./errors.ts";
import { type Globals, type Row, ROWS } from "./global-flags.ts";

export type { Globals };

/** Reads the global settings from the parsed flags and the environment. */
export function readGlobals(command: Command, env: NodeJS.ProcessEnv = process.env): Globals {
  const given = command.optsWithGlobals<Record<string, unknown>>();
  const globals: Globals = {
    noContext: given["context"] === false,
    tlsFirst: given["tlsfirst"] === true || given["tlsFirst"] === true,
    trace: given["trace"] === true,
    timeoutMs: parseDuration(text(given["timeout"]) ?? (env["NATS_TIMEOUT"] || "5s")),
  };
  for (const row of ROWS) {
    const value = text(given[attribute(row)]) ?? variable(env, row.env);
    if (value === undefined || value === "") continue;
    if (row.file === true && !existsSync(value))
      throw new CliError(`path '${value}' does not exist`);
    globals[row.to] = value;
  }
  return globals;
}

/** The variables that are set and would override what a context says. */
export function overridingVariables(env: NodeJS.ProcessEnv = process.env): string[] {
  const names = ROWS.flatMap((row) =>
    row.env === undefined || row.to === "contextName" ? [] : [row.env],
  );
  return [...names, "NATS_TIMEOUT"].filter((name) => Boolean(env[name]));
}

/** Commander's name for the row's value: the long flag in camel case. */
function attribute(row: Row): string {
  const long = /--([a-z-]+)/.exec(row.flag)?.[1] ?? "";
  return long.replace(/-([a-z])/g, (_, letter: string) => letter.toUpperCase());
}

function text(value: unknown): string | undefined {
  return typeof value === "string" ? value : undefined;
}

function variable(env: NodeJS.ProcessEnv, name: string | undefined): string | undefined {
  return name === undefined ? undefined : env[name];
}
