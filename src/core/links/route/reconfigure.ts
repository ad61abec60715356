/** Applies a reload to established routes: credentials, compression and permissions. */
import type { CompressionMode } from "../../contract/contract.ts";
import type { RouteOptions } from "../../contract/options.ts";
import type { Account } from "../../model/account/account.ts";
import { isOpen, type Link } from "../../model/link/link.ts";
import { SubjectFilter } from "../../model/link/permissions.ts";
import type { RouteState } from "../../model/link/route-state.ts";
import { flushNow } from "../../runtime/output/flush.ts";
import { announceDifference } from "../../runtime/output/route-interest.ts";
import { refuse } from "../../runtime/output/send.ts";
import { removeSubscription } from "../../registry/subscriptions.ts";
import { levelForRtt, needsCompression, S2_MODES } from "../leaf/compression.ts";
import type { LinksHost } from "../host.ts";

/** `sendInfo` sends the changed permissions to the peer. */
export function reconfigure(
  engine: LinksHost,
  link: Link,
  options: RouteOptions,
  sendInfo: () => void,
): void {
  const { route } = link;
  if (route === null) return;
  // A peer that has logged in may send its INFO much later, and only then is it registered.
  if (link.state === "active" || link.state === "awaitingInfo")
    authorizeAgain(engine, link, route, options);
  if (!link.isRegistered) return setPermissions(route, options.permissions);
  changeCompression(engine, link, route, options);
  if (link.state === "active") changePermissions(engine, link, route, options, sendInfo);
}

/** Closes the route if its credentials are no longer valid. */
function authorizeAgain(
  engine: LinksHost,
  link: Link,
  route: RouteState,
  { authorize }: RouteOptions,
): void {
  const { credentials: asked } = route;
  if (asked === null || authorize === null) return;
  const decide = (isAllowed: boolean | null): void => {
    if (isAllowed === false && isOpen(link)) refuse(engine, link, "authorization");
  };
  const later = (isAllowed: boolean): void => {
    decide(isAllowed);
    engine.flush();
  };
  decide(authorize({ ...asked, isAgain: true }, later));
}

/** Changes the level on a compressed route. Turning compression on or off needs a reconnect. */
function changeCompression(
  engine: LinksHost,
  link: Link,
  route: RouteState,
  options: RouteOptions,
): void {
  const { compression, rttThresholds } = options;
  if (compression === route.configured || link.state !== "active") return;
  route.configured = compression;
  if (route.compression === "not supported") return;
  const isPacked = S2_MODES.includes(route.compression);
  if (!isPacked || !needsCompression(compression) || compression === "accept") {
    engine.close(link, "Client Closed");
    return;
  }
  const level = compression === "s2_auto" ? levelForRtt(link.rtt, rttThresholds) : compression;
  route.agreedCompression = level as CompressionMode;
  flushNow(engine, link);
  engine.outlet.compress(link.id, "write", route.compression);
}

function changePermissions(
  engine: LinksHost,
  link: Link,
  route: RouteState,
  { permissions }: RouteOptions,
  sendInfo: () => void,
): void {
  const before = route.importFilter;
  const rules = [before?.rules ?? null, route.exportFilter?.rules ?? null];
  if (
    JSON.stringify(rules) ===
    JSON.stringify([permissions?.import ?? null, permissions?.export ?? null])
  )
    return;
  setPermissions(route, permissions);
  sendInfo();
  for (const account of accountsOn(engine, link)) announceDifference(engine, link, account, before);
  const { exportFilter } = route;
  for (const sub of link.subs?.values() ?? [])
    if (exportFilter?.allowsOnRoute(sub.subject) === false) removeSubscription(engine, sub);
}

export function setPermissions(route: RouteState, permissions: RouteOptions["permissions"]): void {
  route.importFilter = permissions === null ? null : new SubjectFilter(permissions.import);
  route.exportFilter = permissions === null ? null : new SubjectFilter(permissions.export);
}

/** The accounts whose interest a route carries. */
export function accountsOn({ accounts, options, cluster }: LinksHost, link: Link): Account[] {
  const member = cluster.members.get(link.route?.remoteId ?? "");
  const { route } = options;
  if (member === undefined || route === null) return [];
  return [...accounts.values()].filter((account) => member.routeOf(account, route) === link);
}
