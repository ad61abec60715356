/** Finds the fronts that do not answer, and the faults that the others' answers show. */
import { type Problem, problemOf } from "../../../fleet/contract/problems.ts";
import { clockOf, type JetStreamApi, type StreamInfo } from "../api.ts";
import { frontNames } from "../fronts.ts";
import { someOf } from "../words.ts";
import { certificateProblems } from "./hub-certificates.ts";
import { type FrontReport, servers } from "./servers.ts";

type Reports = ReadonlyMap<string, FrontReport>;

/** `members` are those that store the streams. Reports nothing if the login may not ask. */
export async function frontProblems(
  api: JetStreamApi,
  commands: StreamInfo,
  members: readonly string[],
): Promise<Problem[]> {
  const names = frontNames(commands.config);
  if (names.length === 0) return [];
  const reports = new Map<string, FrontReport>();
  const answered = new Set<string>();
  const unrouted = ({ front_members: routed = members }: FrontReport): string[] =>
    members.filter((member) => !routed.includes(member));
  for await (const { name = "", report } of servers(api)) {
    answered.add(name);
    if (names.includes(name)) reports.set(name, report);
    // A missing route is the front's fault only if that member answers too.
    const awaited = [...names, ...[...reports.values()].flatMap(unrouted)];
    if (awaited.every((one) => answered.has(one))) break;
  }
  if (answered.size === 0) return [];
  const routes = [...reports].flatMap(([name, report]) => {
    const lacking = unrouted(report).filter((member) => answered.has(member));
    const text = `The front ${someOf([name])} has no route to ${someOf(lacking)}`;
    return lacking.length === 0 ? [] : problemOf("front_missing", text, [name]);
  });
  const certificates = [...reports].map(([name, { tls_cert_not_after = "" }]) => ({
    isAuthority: false,
    isOfFront: true,
    name,
    expires: Date.parse(tls_cert_not_after),
  }));
  return [
    ...silenceProblems(names, reports),
    ...routes,
    ...certificateProblems(certificates, clockOf(commands)()),
    ...revocationProblems(reports),
  ];
}

function silenceProblems(names: readonly string[], reports: Reports): Problem[] {
  const missing = names.filter((name) => !reports.has(name));
  if (missing.length === 0) return [];
  const which = someOf(missing);
  const text = missing.length === 1 ? `The front ${which} does` : `The fronts ${which} do`;
  const left = `${reports.size} of ${names.length}`;
  return [problemOf("front_missing", `${text} not answer, which leaves ${left}`, missing)];
}

/**
 * A front that was down during `revoke`, or has an older archive, admits a device that the others
 * refuse. The counts are equal if it has also missed that another revocation was undone.
 */
function revocationProblems(reports: Reports): Problem[] {
  const known = [...reports].flatMap(([name, { front_revocations: own }]) =>
    own ? { name, ...own } : [],
  );
  const isBehind = ({ count, newest }: (typeof known)[number]): boolean =>
    known.some(
      (other) => other.newest > newest || (other.newest === newest && other.count > count),
    );
  const behind = known.filter(isBehind).map(({ name }) => name);
  const text = `Another front has revocations that are missing on ${someOf(behind)}, which may admit a revoked device`;
  return behind.length === 0 ? [] : [problemOf("front_lacks_revocations", text, behind)];
}
