/** Explains options that exist, but stand in a block where they are unknown. */
import type { ConfigNode } from "../language/value.ts";
import type { Advice } from "./mistake.ts";

const LOGIN = /^(?:user(?:name)?|pass(?:word)?|token|authorization)$/;
const SPOOL_SETTING = /^(?:subjects|max_age|max_msgs|max_bytes|discard|no_interest|latest)$/;
const IN_REMOTE = 'leafnodes { remotes = [{ url: "…", spool { subjects: ["telemetry.>"] } }] }';

const has = ({ value }: ConfigNode, key: RegExp): boolean =>
  value.kind === "map" && [...value.entries.keys()].some((one) => key.test(one));

/** Finds a spool that stands beside its remote in the list, and not inside it. */
export function loneSpoolAdvice(remote: ConfigNode): Advice | null {
  if (!has(remote, /^spool$/i) || has(remote, /^urls?$/i)) return null;
  const problem = "this spool is in a remote without a URL, so its messages are never sent";
  return { problem, fix: "move it into the braces that hold the hub's url" };
}

/** `block` names the block that holds `key`, and `isKnown` says whether it has such an option. */
export function placementAdvice(
  key: string,
  block: string,
  node: ConfigNode,
  isKnown: boolean,
): Advice | null {
  if (node.usedVariable) return null;
  const name = key.toLowerCase();
  if (block === "remotes" && LOGIN.test(name) && node.path === null) {
    const login = name === "token" ? "TOKEN" : "USER:PASSWORD";
    return {
      problem: `in a file, a remote has no option ${key}, because its login is part of its URL`,
      fix: `put ${login}@ before the host name in its url, or use credentials`,
    };
  }
  if (isKnown) return null;
  if (block === "remotes" && SPOOL_SETTING.test(name))
    return { problem: `${key} is an option of a spool`, fix: "move it into spool { … }" };
  if (name !== "spool" && name !== "spools") return null;
  if (block === "remotes") return { problem: "a remote has one spool", fix: "write spool { … }" };
  const problem = "a spool belongs to one link";
  const ofHub = "A hub lists its spools in leafnodes { spools = […] }";
  return { problem, fix: `move it into a remote: ${IN_REMOTE}. ${ofHub}` };
}
