/** Loads the configuration in an archive's files, without writing them anywhere. */
import { posix } from "node:path";
import { clusteringFault } from "../../config/checks/jetstream.ts";
import {
  ConfigError,
  type ConfigHost,
  type ConfigProblem,
  formatProblem,
  loadConfig,
  type LoadedOptions,
  type Options,
  validateOptions,
} from "../../config/index.ts";
import { loadNatsServerConfig } from "../../config/load.ts";
import { neededFiles } from "../../config/named-files.ts";
import { isBareName } from "../../config/path-options.ts";
import { includePaths, nodeHost } from "../../server/node/host.ts";
import { SetupError } from "./errors.ts";
import { type Files, isManaged, type Manifest, SERVER_CONF } from "./archive.ts";

/** By the name in the archive, the office's file from which it was made, and that file's text. */
export type Sources = Readonly<Record<string, readonly [path: string, text: string]>>;

export const packedHost = (files: Files): ConfigHost => ({
  ...includePaths(posix),
  sha256: (text) => nodeHost().sha256(text),
  // The server's unit does not have this command's environment.
  env: () => undefined,
  readFile(name) {
    if (!Object.hasOwn(files, name)) throw new Error(`an archive cannot hold ${name}`);
    return files[name] as string;
  },
});

/** An error names the line in the office's file, if `sources` has it. */
export function loadPacked(
  kind: Manifest["kind"],
  files: Files,
  sources: Sources = {},
): LoadedOptions {
  const host = packedHost(files);
  const atSource = (problem: ConfigProblem): ConfigProblem => {
    const [file, text] = sources[problem.file] ?? [];
    if (file === undefined || text === undefined) return problem;
    const added = files[problem.file]?.split(text)[0]?.split("\n").length ?? 1;
    return { ...problem, file, line: Math.max(0, problem.line - added + 1) };
  };
  try {
    const loaded = (kind === "member" ? loadNatsServerConfig : loadConfig)(host, SERVER_CONF);
    const allowed = kind === "member" && clusteringFault(loaded.options);
    const fault = validateOptions(loaded.options).find((one) => one !== allowed);
    if (fault !== undefined) throw new SetupError(`the ${kind} would not start: ${fault}`);
    return loaded;
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    throw new SetupError(
      error.errors.map((problem) => formatProblem(atSource(problem))).join("\n"),
    );
  }
}

/** Names each file that the options need, and that is not among the `packed` names. */
export function unpackedWarnings(
  options: Options,
  packed: readonly string[],
  machines: string,
): string[] {
  const paths = new Set(neededFiles(options).map(({ path }) => posix.normalize(path)));
  return [...paths]
    .filter((path) => !packed.includes(path))
    .map((path) => {
      const where = isManaged(path)
        ? " beside device.conf"
        : isBareName(path)
          ? ` beside ${SERVER_CONF}`
          : "";
      return `${path} is not packed, so ${machines} must already have it${where}`;
    });
}
