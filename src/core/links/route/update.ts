/** INFO on a route that stands: about another member, or what has changed with this one. */
import type { MemberInfo } from "../../contract/route-spec.ts";
import type { LinksHost } from "../host.ts";
import type { Link } from "../../model/link/link.ts";
import { tellEverything } from "../../runtime/output/route-interest.ts";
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
  if (route === null || fields.string("gateway") !== "") return;
  const request = fields.string("route_acc_add_reqid");
  if (request !== "") {
    if (info.account === "") pinning.answered(request);
    else agree(engine, link, info);
    return;
  }
  if (info.serverId !== route.remoteId) {
    engine.observer.memberTold?.(link, info);
    return;
  }
  if (fields.bool("ldm") === true) {
    engine.observer.memberLameDuck?.(link, info);
    return;
  }
  const before = rules(route.info);
  route.info = info;
  engine.observer.memberChanged?.(link, info);
  const options = engine.options.route;
  // It may take now what it refused before.
  if (before === rules(info) || options === null) return;
  for (const account of accountsOn(engine, link)) tellEverything(engine, link, account);
}

/** A member gives an account a connection of its own, and is answered with its own words less the account. */
function agree(engine: LinksHost, link: Link, info: MemberInfo): void {
  const options = engine.options.route;
  if (options === null || !engine.accounts.has(info.account)) return;
  if (!options.accounts.includes(info.account))
    options.accounts = [...options.accounts, info.account];
  forgetPooled(engine, engine.cluster.members.get(link.route?.remoteId ?? ""), info.account);
  const { route_account: _, ...members } = info.members;
  sendUtf8(engine, link, `INFO ${JSON.stringify(members)}\r\n`);
}

function rules(info: MemberInfo | null): string {
  return JSON.stringify([info?.members["import"], info?.members["export"]]);
}
