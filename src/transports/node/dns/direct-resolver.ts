/**
 * Resolves a name without `getaddrinfo`: from the hosts file, then by DNS queries that follow the
 * search list of `resolv.conf`. The queries run on the event loop, so they occupy no thread and can
 * be cancelled.
 */
import type { LookupAddress } from "node:dns";
import { Resolver } from "node:dns/promises";
import { existsSync, readFileSync } from "node:fs";
import { isIP } from "node:net";
import { clearTimeout, setTimeout, type Timer } from "../../timers.ts";
import { isError } from "../../../core/bytes/error-text.ts";

/** The system's resolver configuration. Tests supply their own. */
export interface ResolverFiles {
  /** The content of a file; "" if it cannot be read. */
  read(name: "hosts" | "resolv.conf" | "nsswitch.conf"): string;
  /** Name servers to use instead of the system's. */
  readonly servers?: readonly string[];
}

/** With c-ares' backoff, an unanswered query fails after about 10 s, as it does in glibc. */
const QUERY_OPTIONS = { timeout: 2000, tries: 3 };
/** Some networks drop AAAA queries. Once one family has addresses, the other gets this long. */
const SECOND_FAMILY_MS = 300;
/** Name services that answer ordinary names only from the hosts file or from DNS. */
const PLAIN_SOURCE = /^(?:files|dns|mdns\w*|myhostname)$/;

export const SYSTEM_FILES: ResolverFiles = {
  read(name) {
    const windows = `${process.env["SystemRoot"] ?? "C:\\Windows"}\\System32\\drivers\\etc\\`;
    const path = (process.platform === "win32" ? windows : "/etc/") + name;
    try {
      // musl has no nsswitch.conf and always uses these two sources.
      if (name === "nsswitch.conf" && !existsSync(path)) return "hosts: files dns";
      return readFileSync(path, "latin1");
    } catch {
      return "";
    }
  },
};

/** Whether a direct lookup asks the same sources as `getaddrinfo` would on Linux. */
export function matchesSystem(host: string, files: ResolverFiles): boolean {
  if (/\.local\.?$/.test(host) || directive(files.read("resolv.conf"), "nameserver").length === 0) {
    return false;
  }
  const sources = directive(files.read("nsswitch.conf").replaceAll(/\[.*?\]/g, ""), "hosts:");
  return (
    sources[0] === "files" &&
    sources.includes("dns") &&
    sources.every((source) => PLAIN_SOURCE.test(source))
  );
}

/** Resolves a lower-case name. Rejects with c-ares' error, such as `ENOTFOUND` or `ETIMEOUT`. */
export async function lookUpDirectly(
  host: string,
  files: ResolverFiles,
  signal: AbortSignal,
): Promise<LookupAddress[]> {
  const listed = fromHostsFile(host.replace(/\.$/, ""), files.read("hosts"));
  if (listed.length > 0) return listed;
  const resolver = new Resolver(QUERY_OPTIONS);
  if (files.servers !== undefined) resolver.setServers(files.servers);
  signal.addEventListener("abort", () => resolver.cancel());
  let failure: unknown;
  for (const name of searchNames(host, files.read("resolv.conf"))) {
    signal.throwIfAborted();
    try {
      return await query(resolver, name);
    } catch (error) {
      // A name server that does not answer for one search domain would delay each of the others.
      if (isQueryTimeout(error)) throw error;
      failure = error;
    }
  }
  throw failure;
}

export function isQueryTimeout(error: unknown): boolean {
  return isError(error) && "code" in error && error.code === "ETIMEOUT";
}

async function query(resolver: Resolver, name: string): Promise<LookupAddress[]> {
  let timer: Timer | undefined;
  const ask = async (family: 4 | 6): Promise<LookupAddress[]> => {
    const found = await (family === 4 ? resolver.resolve4(name) : resolver.resolve6(name));
    // IPv6 alone is no reason to give up on IPv4, which more networks can route.
    if (family === 4) timer = setTimeout(() => resolver.cancel(), SECOND_FAMILY_MS);
    return found.map((address) => ({ address, family }));
  };
  const answers = await Promise.allSettled([ask(4), ask(6)]);
  clearTimeout(timer);
  const found = answers.flatMap((answer) => (answer.status === "fulfilled" ? answer.value : []));
  if (found.length > 0) return found;
  throw answers[0].status === "rejected" ? answers[0].reason : new Error("no such host");
}

function fromHostsFile(host: string, text: string): LookupAddress[] {
  // Hosts files that block advertising have 100,000 lines, so split only the lines that can match.
  const lines = text
    .toLowerCase()
    .split("\n")
    .filter((line) => line.includes(host));
  const addresses = wordsByLine(lines.join("\n")).flatMap(([address = "", ...names]) =>
    names.includes(host) && isIP(address) !== 0 ? [address] : [],
  );
  return [...new Set(addresses)].map((address) => ({ address, family: isIP(address) }));
}

/** The names to query, in the order that `resolv.conf(5)` specifies. */
function searchNames(host: string, resolvConf: string): string[] {
  if (host.endsWith(".")) return [host];
  const { LOCALDOMAIN, RES_OPTIONS = "" } = process.env;
  const domains = LOCALDOMAIN?.split(/\s+/) ?? directive(resolvConf, "search", "domain");
  const options = `${RES_OPTIONS} ${resolvConf.replaceAll(/[#;].*/g, "")}`;
  const ndots = Number(/\bndots:(\d+)/.exec(options)?.[1] ?? 1);
  const searched = domains.filter((one) => /[^.]/.test(one)).map((one) => `${host}.${one}`);
  return host.split(".").length > ndots ? [host, ...searched] : [...searched, host];
}

/** The arguments of the last line that starts with one of the keywords. */
function directive(text: string, ...keywords: string[]): string[] {
  const line = wordsByLine(text).findLast(([first = ""]) => keywords.includes(first));
  return line?.slice(1) ?? [];
}

function wordsByLine(text: string): string[][] {
  return text.split("\n").map((line) =>
    line
      .replace(/[#;].*/, "")
      .trim()
      .split(/\s+/),
  );
}
