/** Finds how the server of a configuration file runs on this machine: its unit, user and name. */
import { existsSync, realpathSync, type Stats } from "node:fs";
import { join } from "node:path";
import { querySystem } from "../../../../platform/system-query.ts";
import { output, systemUser, type SystemUser } from "../../../../platform/system-user.ts";

export { systemUser, type SystemUser };

/** The settings of `frond.service` that decide whether a start works. */
export interface Unit {
  readonly user: SystemUser | null;
  readonly workingDirectory: string;
  readonly stateDirectory: string | undefined;
  /** The only directories that it can write, or null if it has no such protection. */
  readonly writable: readonly string[] | null;
  /** It has a capability that overrides the permissions of files. */
  readonly readsAllFiles: boolean;
  /** Whether its sandbox removes a path, as `ProtectHome` does. */
  hides(path: string): boolean;
}

export const real = (path: string): string => querySystem(() => realpathSync(path), path);

export const hasAcl = (path: string): boolean => output("ls", "-ldL", "--", path)[10] === "+";

/** The three bits of a file's mode that apply to the user. */
export function modeBitsOf(stats: Stats, { uid, groups }: SystemUser): number {
  return (stats.mode >> (stats.uid === uid ? 6 : groups.includes(stats.gid) ? 3 : 0)) & 0o7;
}

function groupIds(names: readonly string[]): number[] {
  const ids = names.map((name) => output("getent", "group", name).split(":")[2] ?? name);
  return ids.map(Number).filter(Number.isInteger);
}

const isWithin = (path: string, folders: readonly string[]): boolean =>
  folders.some((folder) => `${path}/`.startsWith(join(folder.replace(/^[-+]+/, ""), "/")));

/** Null unless systemd runs `frond.service` with this file. */
export function unitOf(file: string): Unit | null {
  if (!existsSync("/run/systemd/system")) return null;
  const text = output("systemctl", "show", "frond.service");
  const value = (name: string): string => new RegExp(`^${name}=(.*)`, "m").exec(text)?.[1] ?? "";
  const words = (name: string): string[] => value(name).split(" ").filter(Boolean);
  const config = / --?c(?:onfig)?[ =](\S+)/.exec(value("ExecStart"))?.[1];
  if (config === undefined || real(config) !== real(file)) return null;
  const state = words("StateDirectory").map((name) => `/var/lib/${name}`);
  const writable = [
    ...state,
    ...words("LogsDirectory").map((name) => `/var/log/${name}`),
    ...words("RuntimeDirectory").map((name) => `/run/${name}`),
    ...words("ReadWritePaths").map((path) => path.replace(/^[-+]+/, "")),
    ...words("BindPaths").map((paths) => paths.split(":")[1] ?? paths),
    ...(value("PrivateTmp") === "no" ? [] : ["/tmp", "/var/tmp"]),
    "/dev/shm",
  ];
  const hidden = [
    ...(["yes", "tmpfs"].includes(value("ProtectHome")) ? ["/home", "/root", "/run/user"] : []),
    ...(value("PrivateTmp") === "yes" ? ["/tmp", "/var/tmp"] : []),
    ...words("InaccessiblePaths"),
  ];
  const bound = [...words("BindPaths"), ...words("BindReadOnlyPaths")].map(
    (paths) => paths.split(":")[1] ?? paths,
  );
  const user = systemUser(value("User") || "root");
  const groups = groupIds([...words("Group"), ...words("SupplementaryGroups")]);
  return {
    user: user && { ...user, groups: [...groups, ...user.groups] },
    readsAllFiles: /cap_dac_(override|read_search)/.test(value("AmbientCapabilities")),
    hides: (path) => isWithin(path, hidden) && !isWithin(path, bound),
    workingDirectory: value("WorkingDirectory").replace(/^[-!]/, "") || "/",
    stateDirectory: state[0],
    writable: value("ProtectSystem") === "strict" ? writable.map(real) : null,
  };
}
