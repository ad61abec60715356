/**
 * Registers a route with its cluster member: as a dedicated route of one account, in a pool slot,
 * or as the only route to a member without pooling. The dialling side assigns pool slots, one
 * connection at a time.
 */
import { latin1Bytes } from "../../bytes/ascii.ts";
import type { RouteOptions } from "../../contract/options.ts";
import type { RouteSpec } from "../../contract/route-spec.ts";
import type { LinksHost } from "../host.ts";
import type { Member } from "../../model/link/members.ts";
import type { Link } from "../../model/link/link.ts";
import type { RouteState } from "../../model/link/route-state.ts";
import { firstPing } from "../../runtime/schedule/deadlines.ts";
import { announceInSteps } from "../../runtime/output/route-interest.ts";
import { leavePool } from "./one-sided-accounts.ts";
import { accountsOn } from "./reconfigure.ts";
import type { Fields } from "../../protocol/connect.ts";
import { failHandshake } from "../leaf/handshake-common.ts";
import { send } from "../../runtime/output/send.ts";

const MAX_FIRST_PING = 1000;
/** The largest pool that another member may ask for. */
const MAX_POOL = 256;
/** How a server without pools refuses a dedicated route. Dialling again would not help. */
export const NO_DEDICATED_ROUTE = "Not possible to have a dedicated route";

/**
 * Registers the route or closes it. `sendInfo` sends the pool index before any interest is sent.
 */
export function joinCluster(
  engine: LinksHost,
  link: Link,
  route: RouteState,
  options: RouteOptions,
  fields: Fields,
  sendInfo: () => void,
): void {
  const theirs = fields.int("route_pool_size");
  const hasPool = theirs > 0 && options.poolSize > 0;
  const account = route.spec?.account ?? fields.string("route_account");
  const index = fields.int("route_pool_idx");
  const size = Math.max(options.poolSize, Math.min(theirs, MAX_POOL));
  const fault = faultOf(engine, route, options, { account, hasPool, index, size, theirs });
  if (fault !== "") {
    if (fault.startsWith(NO_DEDICATED_ROUTE)) route.redial = null;
    const isMissing = fault.startsWith("Unable to lookup");
    failHandshake(engine, link, fault, isMissing ? "Missing Account" : "Protocol Violation");
    return;
  }
  const isFirst = engine.cluster.members.get(route.remoteId) === undefined;
  const member = engine.cluster.members.of(route.remoteId);
  member.name = route.remoteName;
  const isPlaced =
    account === ""
      ? takePoolSlot(engine, link, route, member, hasPool ? { index, size } : null)
      : dedicate(engine, link, route, member, account);
  if (!isPlaced) {
    engine.log("debug", link, `Detected duplicate remote route "${route.remoteId}"`);
    route.redial = null;
    engine.close(link, "Duplicate Route");
    return;
  }
  const suffix = account === "" ? "" : ` for account "${account}"`;
  engine.log("debug", link, `Registering remote route "${route.remoteId}"${suffix}`);
  link.enter("accept");
  engine.limits.preAuth.releaseLogin(link);
  link.enter("register");
  sendInfo();
  const isGrowing = account === "" && hasPool && route.spec !== null;
  const takesPart = (): void => {
    if (account !== "") useFor(engine, link, member, account);
    sendInterest(engine, link);
    if (isGrowing && member.pool.filter((one) => one !== null).length < size)
      afterPong(engine, link, route, () => engine.observer.routeWanted?.(link, ""));
    engine.observer.routeUp?.(link, isFirst);
  };
  // This member had no dedicated route for the account and may refuse this one, so wait for a PONG.
  if (route.spec !== null && member.onPool.has(account)) afterPong(engine, link, route, takesPart);
  else takesPart();
}

/** Sends a PING and runs `work` at the PONG, which proves that the peer accepted the route. */
function afterPong(engine: LinksHost, link: Link, route: RouteState, work: () => void): void {
  route.onAnswer = work;
  link.pingSent = engine.now;
  send(engine, link, "PING\r\n");
}

function sendInterest(engine: LinksHost, link: Link): void {
  engine.output.announcer.announceNow();
  announceInSteps(engine, link, accountsOn(engine, link), () => {
    engine.log("debug", link, "Sent local subscriptions to route");
    firstPing(engine, link, MAX_FIRST_PING);
  });
}

/** Moves the account's interest and messages to this dedicated route. */
function useFor(engine: LinksHost, link: Link, member: Member, account: string): void {
  leavePool(engine, member, link.account);
  member.dedicated.set(account, link);
}

interface RouteRequest {
  readonly account: string;
  readonly hasPool: boolean;
  readonly index: number;
  readonly size: number;
  /** The peer's pool size. */
  readonly theirs: number;
}

function faultOf(
  engine: LinksHost,
  route: RouteState,
  options: RouteOptions,
  asked: RouteRequest,
): string {
  const { account, hasPool, index } = asked;
  if (account !== "" && !options.accountsComeLater && !engine.accounts.isKnown(account))
    return `Unable to lookup account "${account}": account missing`;
  if (account !== "" && !hasPool)
    return `${NO_DEDICATED_ROUTE} for account "${account}" between those servers`;
  if (index !== 0 && (!hasPool || route.spec !== null))
    return `Route pool index should not be set but is set to ${index}`;
  if (index < 0 || (hasPool && index >= asked.size))
    return `Invalid route pool index: ${index} - pool size is ${asked.theirs}`;
  if (account !== "" && !options.accounts.includes(account))
    return `No route for account "${account}"`;
  return "";
}

function dedicate(
  engine: LinksHost,
  link: Link,
  route: RouteState,
  member: Member,
  account: string,
): boolean {
  const known = member.dedicated.get(account);
  if (known !== undefined) {
    inherit(known, route);
    return false;
  }
  link.account = engine.accounts.of(account);
  link.parse.fastVerb = latin1Bytes("RMSG ");
  route.isDedicated = true;
  return true;
}

/** Puts the route into a pool slot; false if it is taken. A null `pool` means a single route. */
function takePoolSlot(
  engine: LinksHost,
  link: Link,
  route: RouteState,
  member: Member,
  pool: { readonly index: number; readonly size: number } | null,
): boolean {
  member.isAlone = pool === null;
  while (member.pool.length < (pool?.size ?? 1)) member.pool.push(null);
  let place = pool?.index ?? 0;
  if (pool !== null && route.spec !== null) {
    for (const one of member.pool) if (one !== null) standFor(one, route.spec);
    place = member.pool.indexOf(null);
    if (place < 0) {
      const text = `Route pool size reached, closing extra connection to "${member.id}"`;
      engine.log("debug", link, text);
      return false;
    }
  }
  const known = member.pool[place] ?? null;
  if (known !== null) {
    inherit(known, route);
    return false;
  }
  member.pool[place] = link;
  route.poolIndex = place;
  shareRedial(member);
  return true;
}

/** Other dials may have filled the pool first. Their routes must then redial a configured route. */
function standFor({ route }: Link, spec: RouteSpec): void {
  if (route === null || route.redial?.isExplicit === true) return;
  if (spec.isExplicit) route.configuredRedial = spec;
}

/** Passes the reconnect settings of a duplicate route to the route that stays. */
function inherit({ route }: Link, duplicate: RouteState): void {
  if (route === null || duplicate.redial === null) return;
  if (route.redial === null || (duplicate.redial.isExplicit && !route.redial.isExplicit))
    route.redial = duplicate.redial;
}

/** Copies the reconnect settings to all routes of the pool, so that one side redials them all. */
function shareRedial({ pool }: Member): void {
  const dialled = pool.find((link) => (link?.route?.redial ?? null) !== null)?.route ?? null;
  if (dialled === null) return;
  for (const link of pool) if (link !== null && link.route !== null) inherit(link, dialled);
}
