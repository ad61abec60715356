/** Compares two `cluster` blocks for a reload. Everything but the listen address may change. */
import type { ClusterOptions, Options } from "../options.ts";
import type { OptionChange, OptionsDiff } from "./leafnodes.ts";
import { quote } from "../language/value.ts";

export function diffCluster(before: Options, after: Options): OptionsDiff {
  const [old, next] = [before.cluster, after.cluster];
  const refusals: string[] = [];
  for (const member of ["host", "port"] as const) {
    const [was, is] = [place(old, member), place(next, member)];
    if (was === is) continue;
    refusals.push(`config reload not supported for cluster ${member}: old=${was}, new=${is}`);
  }
  const missing = (next?.accounts ?? []).find(
    (name) => old?.accounts.includes(name) !== true && !isKnown(name, before),
  );
  if (missing !== undefined) {
    const what = `unable to add account ${quote(missing)} to the list of dedicated routes`;
    refusals.push(`${what}: account missing`);
  }
  const changes: OptionChange[] = [];
  // Always reload TLS, because the certificate files may have new contents.
  if (next?.tls != null || !same(withoutRoutes(old), withoutRoutes(next))) {
    changes.push({ name: "cluster", log: ["Reloaded: cluster"] });
  }
  if (!same(old?.routes ?? [], next?.routes ?? [])) {
    changes.push({ name: "cluster.routes", log: ["Reloaded: cluster routes"] });
  }
  return { changes, refusals };
}

function place(cluster: ClusterOptions | null, member: "host" | "port"): string {
  if (cluster === null || cluster.port === 0) return member === "port" ? "0" : "";
  return String(cluster[member]);
}

/** Whether the account exists. In operator mode any account may, as they are resolved on demand. */
function isKnown(name: string, { accounts, operator }: Options): boolean {
  const isReserved = name === "$G" || name === "$SYS";
  return isReserved || operator.length > 0 || (accounts ?? []).some((one) => one.name === name);
}

const withoutRoutes = (cluster: ClusterOptions | null): unknown =>
  cluster && { ...cluster, routes: null };

const same = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b);
