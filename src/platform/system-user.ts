/** Looks up a user of this machine, with its groups. */
import { execFileSync } from "node:child_process";
import { querySystem } from "./system-query.ts";

export interface SystemUser {
  readonly name: string;
  readonly uid: number;
  readonly groups: readonly number[];
}

/** Empty if the program fails. */
export const output = (program: string, ...args: string[]): string =>
  querySystem(() => execFileSync(program, args, { encoding: "utf8", stdio: "pipe" }).trim(), "");

/** `user` is a name or a number. */
export function systemUser(user: string): SystemUser | null {
  const match = /^uid=(\d+)(?:\((.*?)\))? gid=(.*)/.exec(output("id", "--", user));
  if (match === null) return /^\d+$/.test(user) ? { name: user, uid: +user, groups: [] } : null;
  const [, uid = "", name = uid, groups = ""] = match;
  return { name, uid: Number(uid), groups: groups.match(/(?<=^|[=,])\d+/g)?.map(Number) ?? [] };
}
