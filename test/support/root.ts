/** Finds the repository's files, whether a test runs from its source or from `dist`. */
import { extname } from "node:path";
import { fileURLToPath } from "node:url";

const MANIFEST = import.meta.resolve("frond/package.json");

export const repoUrl = (path: string): URL => new URL(`./${path}`, MANIFEST);
export const repoPath = (path: string): string => fileURLToPath(repoUrl(path));
export const ROOT = repoPath("");

/** The URL of a module such as `src/core/index`, for another process: its source, or its compiled form if this test is compiled. */
export const moduleUrl = (path: string): URL =>
  new URL(`../../${path}${extname(import.meta.url)}`, import.meta.url);
