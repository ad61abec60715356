/** Handles INFO on an established route: news of a third member, or a change at the peer. */
import type { Latin1 } from "../../bytes/ascii.ts";
import type { SubjectRules } from "../../contract/contract.ts";
import type { MemberInfo } from "../../contract/route-spec.ts";
import type { LinksHost } from "../host.ts";
import type { Link } from "../../model/link/link.ts";
import { SubjectFilter } from "../../model/link/permissions.ts";
import { announceWhere } from "../../runtime/output/route-interest.ts";
import { sendUtf8 } from "../../runtime/output/send.ts";
import { forgetPooled, type Pinning } from "./dedicated-routes.ts";
import { accountsOn } from "./reconfigure.ts";
import type { Fields } from "../../protocol/connect.ts";

export function processUpdate(
  engine: LinksHost,
  link: Link,
  fields: Fields,
  info: MemberInfo,
  pinning: Pinning,
): void {
  const { route } = link;
  if (route === null) return;
  const cluster = fields.string("gateway");
  if (cluster !== "") {
    engine.observer.gatewayHeard?.(cluster, fields.strings("gateway_urls") ?? [], false);
    return;
  }
  const request = fields.string("route_acc_add_reqid");
  if (request !== "") {
    if (info.account === "") pinning.answered(request);
    else agree(engine, link, info);
    return;
  }
  if (info.serverId !== route.remoteId) {
    engine.observer.memberGossiped?.(link, info);
    return;
  }
  if (fields.bool("ldm") === true) {
    engine.observer.memberLameDuck?.(link, info);
    return;
  }
  const before = route.info?.exportRules ?? null;
  route.info = info;
  engine.observer.memberChanged?.(link, info);
  if (before !== null) announceNewlyExported(engine, link, before, info.exportRules);
}

/** The peer discarded the interest that its old rules refused; it gets what the new ones allow. */
function announceNewlyExported(
  engine: LinksHost,
  link: Link,
  before: SubjectRules,
  after: SubjectRules | null,
): void {
  if (JSON.stringify(before) === JSON.stringify(after)) return;
  const [was, is] = [new SubjectFilter(before), after && new SubjectFilter(after)];
  // nats-server refuses a wildcard as a pattern from 2.15.4 on, and as a literal before.
  const isNew = (subject: Latin1): boolean =>
    !(was.allowsSubscription(subject, "") && was.allows(subject)) &&
    is?.allowsOnRoute(subject) !== false;
  for (const account of accountsOn(engine, link)) announceWhere(engine, link, account, isNew);
}

/** Confirms a member's request for a dedicated route by echoing its INFO without the account. */
function agree(engine: LinksHost, link: Link, info: MemberInfo): void {
  const options = engine.options.route;
  if (options === null || !(options.accountsComeLater || engine.accounts.isKnown(info.account)))
    return;
  if (!options.accounts.includes(info.account))
    options.accounts = [...options.accounts, info.account];
  const member = engine.cluster.members.get(link.route?.remoteId ?? "");
  if (member?.isAlone === false) member.leftPool.add(info.account);
  forgetPooled(engine, member, info.account);
  const { route_account: _, ...members } = info.members;
  sendUtf8(engine, link, `INFO ${JSON.stringify(members)}\r\n`);
}
