/**
 * Pushes the account's JWT to a cluster with fronts. One member passes it to all servers. The fronts
 * save its revocations, and the members apply them only until they restart.
 */
import { someOf } from "../../../../../office/manager/words.ts";
import { hubName, type Plan } from "../../../../../office/setup/plan.ts";
import type { Link } from "../../../client/connect.ts";
import { warn } from "../../../text/output.ts";
import { type Claims, membersOf } from "../../auth/claims.ts";
import type { Place } from "../../auth/issuer.ts";
import { isOnlyForLinks } from "./key-store.ts";
import {
  type Answer,
  type Answers,
  answersOf,
  type Chosen,
  connectedAt,
  type NotSaved,
  type Saved,
  serverSubject,
  updateSubject,
} from "./revocation-requests.ts";

export async function pushToFronts(
  link: Link,
  plan: Plan,
  { account }: Place,
  users: readonly Chosen[],
): Promise<Saved | NotSaved> {
  const { hubs, fronts = [] } = plan;
  const { subject } = account.token;
  const names = fronts.map((front) => hubName(plan, front));
  const [saves, settings] = await Promise.all([
    answersOf(link, updateSubject(subject), account.jwt, (all) =>
      names.every((one) => all.has(one)),
    ),
    answersOf(link, serverSubject("PING", "VARZ"), "", (all) => membersIn(all) >= hubs.length),
  ]);
  const faults = fronts.flatMap((front) => {
    const fault = faultOf(saves.get(hubName(plan, front)), link);
    return fault === null
      ? []
      : { front, text: `${hubName(plan, front)} (${front.host}) ${fault}` };
  });
  const others = users.filter(({ token }) => !token || !isOnlyForLinks(account, token.issuer));
  // Until its last archive is installed, a member has the port that the folder no longer shows.
  const open = plan.membersTakeLinks
    ? hubs.map((hub) => hubName(plan, hub))
    : [...settings.values()]
        .filter(({ name, data }) => !names.includes(name) && admitsAgain(data))
        .map(({ name }) => name);
  const ofMembers = [
    others.length > 0 &&
      `${someOf(others.map(({ name }) => name))} may log in at the members, which keep a revocation only from their archives`,
    open.length > 0 &&
      `devices can still link to ${someOf(open)}, and members keep a revocation only from their archives`,
  ].filter((text) => text !== false);
  if (faults.length + ofMembers.length > 0)
    return {
      reason: [...faults.map(({ text }) => `the front ${text}`), ...ofMembers].join("; "),
      mayPass: ofMembers.length === 0,
      machines: [...(ofMembers.length > 0 ? hubs : []), ...faults.map(({ front }) => front)],
    };
  if (membersIn(settings) < hubs.length)
    warn("a member has not answered. If it still has a port for devices, install its archive");
  const ids = names.map((name) => saves.get(name)?.id ?? "");
  return { connected: await connectedAt(link, ids, subject, users) };
}

const membersIn = (ofVarz: Answers): number =>
  [...ofVarz.values()].filter(({ data }) => membersOf(data["jetstream"])["config"]).length;

/** Whether the server of this `/varz` would take a revoked device's link after a restart. */
const admitsAgain = (varz: Claims): boolean =>
  Boolean(membersOf(varz["leaf"])["port"]) && varz["saves_revocations"] !== true;

function faultOf(answer: Answer | undefined, { target }: Link): string | null {
  if (answer === undefined) return `has not answered within ${target.globals.timeoutMs / 1000}s`;
  if (answer.fault !== null) return answer.fault;
  return answer.data["revocations_saved"] === true
    ? null
    : "does not save revocations, which needs Frond with frond.save_revocations";
}
