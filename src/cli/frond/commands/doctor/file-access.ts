/** Checks that the systemd unit can read each file that its configuration names. */
import { closeSync, constants, existsSync, openSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { loadConfig, type PlaceStep } from "../../../../config/index.ts";
import { neededFiles } from "../../../../config/named-files.ts";
import { nodeHost } from "../../../../platform/host.ts";
import { querySystem } from "../../../../platform/system-query.ts";
import { asUser } from "../../../../storage/node/ownership.ts";
import type { Examination } from "./finding.ts";
import { hasAcl, modeBitsOf, real, type SystemUser, type Unit } from "./service.ts";

interface NamedFile {
  readonly file: string;
  readonly at: readonly PlaceStep[];
}

/** The file, or the folder above it, whose permissions stop a user. */
interface Obstacle {
  readonly path: string;
  /** False if it has an ACL that this process cannot evaluate. */
  readonly isCertain: boolean;
}

const [READ, SEARCH] = [0o4, 0o1];

export function checkFileAccess(exam: Examination, unit: Unit): void {
  const seen = new Set<string>();
  const files = neededFiles(exam.loaded.options).map(({ path, at }) => ({ file: path, at }));
  for (const named of [...files, ...sourcesOf(exam.file)]) {
    // Other checks report a file that is missing for the doctor too.
    if (!seen.has(named.file) && existsSync(named.file)) checkFile(exam, unit, named);
    seen.add(named.file);
  }
}

function checkFile(exam: Examination, unit: Unit, { file, at }: NamedFile): void {
  const path = resolve(unit.workingDirectory, file);
  const why =
    at.at(-1) === "credentials"
      ? "the link fails at every attempt"
      : "the server will not start or reload";
  const refuse = (problem: string, fix: string): void => exam.add("error", at, [problem, why, fix]);
  if (!existsSync(path))
    return refuse(
      `the service looks for ${file} in ${unit.workingDirectory}`,
      `write ${resolve(file)}`,
    );
  if (unit.hides(path) || unit.hides(real(path)))
    return refuse(`the systemd unit hides ${real(path)}`, "move the file to /etc/frond");
  const { user } = unit;
  if (user === null || user.uid === 0 || unit.readsAllFiles) return;
  const obstacle = obstacleFor(user, path);
  if (obstacle === null) return;
  if (!obstacle.isCertain)
    return exam.add("note", at, [
      `the ACL of ${obstacle.path} was not checked`,
      `it decides whether the user ${user.name} can read ${path}`,
      "run the doctor with sudo",
    ]);
  const fix = obstacle.path === path ? `chown ${user.name} ${path}` : `chmod a+x ${obstacle.path}`;
  refuse(`the user ${user.name} cannot read ${path}`, `run "${fix}"`);
}

/** The files that the loader reads: the configuration, its includes and its operators' JWTs. */
export function sourcesOf(config: string): NamedFile[] {
  const files: NamedFile[] = [];
  const readFile = (file: string): string => {
    files.push({ file, at: [] });
    return nodeHost().readFile(file);
  };
  loadConfig({ ...nodeHost(), readFile }, resolve(config));
  return files;
}

function foldersAbove(path: string): string[] {
  const folder = dirname(path);
  return folder === path ? [] : [...foldersAbove(folder), folder];
}

/** Asks the kernel if this process can act as the user, and otherwise reads the modes. */
function obstacleFor(user: SystemUser, file: string): Obstacle | null {
  const paths = [...new Set([...foldersAbove(file), ...foldersAbove(real(file))]), file];
  const isOpen = (path: string): boolean => {
    // Looking up "." needs only the permission to search the folder.
    if (path === file) closeSync(openSync(path, constants.O_RDONLY | constants.O_NONBLOCK));
    else statSync(`${path}/.`);
    return true;
  };
  const tried = asUser(
    user,
    () => paths.filter((path) => !querySystem(() => isOpen(path), false)),
    () => null,
  );
  const denied =
    tried ??
    paths.filter(
      (path) => (modeBitsOf(statSync(path), user) & (path === file ? READ : SEARCH)) === 0,
    );
  const obstacles = denied.map((path) => ({ path, isCertain: tried !== null || !hasAcl(path) }));
  return obstacles.find(({ isCertain }) => isCertain) ?? obstacles[0] ?? null;
}
