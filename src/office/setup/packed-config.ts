/** Loads the configuration in an archive's files, without writing them anywhere. */
import { posix } from "node:path";
import { clusteringFault } from "../../config/checks/jetstream.ts";
import {
  ConfigError,
  type ConfigHost,
  formatProblem,
  loadConfig,
  type LoadedOptions,
  type Options,
  validateOptions,
} from "../../config/index.ts";
import { loadNatsServerConfig } from "../../config/load.ts";
import { neededFiles } from "../../config/named-files.ts";
import { isBareName } from "../../config/path-options.ts";
import { includePaths, nodeHost } from "../../platform/host.ts";
import { refuseUnprotected } from "../../server/login/peer-ports.ts";
import { SetupError } from "./errors.ts";
import { type Files, isManaged, type Manifest, SERVER_CONF } from "./archive.ts";
import { OfficePositions, type Sources } from "./office-positions.ts";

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
  const positions = new OfficePositions(files, sources);
  try {
    const loaded = (kind === "member" ? loadNatsServerConfig : loadConfig)(host, SERVER_CONF);
    refuseUnprotected(loaded);
    const allowed = kind === "member" && clusteringFault(loaded.options);
    const fault = validateOptions(loaded.options).find((one) => one !== allowed);
    if (fault !== undefined)
      throw new SetupError(positions.named(`the ${kind} would not start: ${fault}`));
    return loaded;
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    throw new SetupError(
      error.errors.map((problem) => positions.named(formatProblem(problem))).join("\n"),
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
