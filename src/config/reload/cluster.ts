/** Compares two `cluster` blocks for a reload. Everything but the listen address may change. */
import type { ClusterOptions, Options } from "../options.ts";
import { quote } from "../language/value.ts";
import { CLUSTER } from "../tables/cluster.ts";
import { defaultsOf, snakeCase } from "../tables/rows.ts";
import { diffBlock, type OptionChange, type OptionsDiff, refusalOf, same } from "./block.ts";

export function diffCluster(before: Options, after: Options): OptionsDiff {
  const [old, next] = [before.cluster, after.cluster];
  const refusals = diffBlock(CLUSTER, listening(old), listening(next))
    .filter(({ isHot }) => !isHot)
    .map((one) => refusalOf(`cluster ${snakeCase(one.member)}`, one.old, one.next));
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

/** nats-server shows no host if there is no listener. */
function listening(cluster: ClusterOptions | null): ClusterOptions {
  return cluster?.port ? cluster : { ...defaultsOf(CLUSTER), host: "", port: 0 };
}

/** Whether the account exists. In operator mode any account may, as they are resolved on demand. */
function isKnown(name: string, { accounts, operator }: Options): boolean {
  const isReserved = name === "$G" || name === "$SYS";
  return isReserved || operator.length > 0 || (accounts ?? []).some((one) => one.name === name);
}

const withoutRoutes = (cluster: ClusterOptions | null): unknown =>
  cluster && { ...cluster, routes: null };
