/** Checks the logins of all clients and leaf nodes again after a reload, by the source of each user. */
import { allowsKeys, type Crypto, grantOf } from "../../auth/index.ts";
import { newAttempt, refuse } from "../../auth/login-attempt.ts";
import { clientAuthRequest } from "../../core/links/client/login.ts";
import type { Options } from "../../config/index.ts";
import { algorithmOfNkey } from "../../core/bytes/ml-dsa-nkey.ts";
import {
  type AcceptedUser,
  type Engine,
  isOpen,
  KIND_CLIENT,
  type Link,
  type Task,
} from "../../core/index.ts";
import type { Authentication } from "./authentication.ts";
import { refuseOpenLink } from "./callout-review.ts";
import { hasAccount } from "./callout.ts";

interface RecheckHost {
  readonly options: Options;
  readonly engine: Engine;
  readonly crypto: Crypto;
  readonly authentication: Authentication;
  readonly system: { readonly events: { connected(link: Link): void } };
}

/**
 * What a reload does with the hook's users. `ask` and `revoke` both call the hook again, but only
 * `revoke` closes a leaf node that it refuses: the hook also refuses a token that is merely used or
 * old, and a routine reload must not disconnect a fleet.
 */
export type HookRecheck = "keep" | "ask" | "revoke";

const KEPT_LEAF =
  "authenticate no longer accepts the login of a connected leaf node, which stays connected; " +
  "call update({}) to disconnect such leaf nodes";

/** Which outside deciders might now answer differently. */
interface Outdated {
  readonly hook: HookRecheck;
  readonly callout: boolean;
}

/** The first step checks all clients. Each leaf node takes a step, as a hub may have thousands. */
export function* recheckLogins(server: RecheckHost, outdated: Outdated): Task {
  let hasWarned = false;
  const onKept = (): void => {
    if (!hasWarned) server.engine.log("warn", null, KEPT_LEAF);
    hasWarned = true;
  };
  const links = [...server.engine.links.values()];
  const clients = links.filter((link) => link.kind === KIND_CLIENT);
  for (const link of [...clients, ...links.filter(({ leaf }) => leaf?.solicited === false)]) {
    if (link.state !== "active") continue;
    recheck(server, link, outdated, onKept);
    if (link.kind !== KIND_CLIENT) yield;
    else if (link.hasConnect && isOpen(link)) server.system.events.connected(link);
  }
}

function recheck(server: RecheckHost, link: Link, outdated: Outdated, onKept: () => void): void {
  const { engine } = server;
  const { user } = link;
  if (user === null) {
    // This client has sent no CONNECT, because the server required no login.
    if (engine.authenticator.required(link.connectionType)) engine.reauthorize(link);
  } else if (hasDisallowedKey(server.crypto, user)) engine.refuse(link, "authorization");
  else if (hasLostProxy(server, user)) {
    const request = clientAuthRequest(engine, link);
    refuseOpenLink(
      engine,
      link,
      refuse(newAttempt(request, request.credentials), "Proxy Not Trusted"),
    );
  } else if (isFromUpgrade(server, link) && hasLostAccount(server, user))
    engine.close(link, "Client Closed");
  else if (user.source === "callout") recheckCalloutUser(server, link, user, outdated.callout);
  else if (isUnlisted(server, link, user)) engine.protocols.client.reauthorize(link, true);
  else if (user.source !== "hook" || outdated.hook === "revoke") engine.reauthorize(link);
  else if (outdated.hook === "keep") engine.updateUser(link, user);
  else engine.reauthorize(link, hasLostAccount(server, user) ? undefined : onKept);
}

/** A new check of the login would miss the removal of the last proxy, as it then ignores the signature. */
function hasLostProxy({ options }: RecheckHost, { proxyKey }: AcceptedUser): boolean {
  return proxyKey !== "" && options.proxies?.trusted.includes(proxyKey) !== true;
}

/** Whether the hook of `attach` has named the user. That hook cannot be asked again. */
function isFromUpgrade({ authentication }: RecheckHost, link: Link): boolean {
  return link.connectionType !== "IN_PROCESS" && authentication.program.identities.has(link.id);
}

/**
 * Whether a NATS client has logged in with a name or nkey that no list of users has. If it is refused,
 * nats-server closes it without an error, so that it tries again and returns once its user does. An
 * in-process client gets the error, because it cannot reconnect.
 */
function isUnlisted({ authentication }: RecheckHost, link: Link, user: AcceptedUser): boolean {
  if (link.kind !== KIND_CLIENT || link.codec !== null || link.connectionType === "IN_PROCESS")
    return false;
  if (user.source !== "configured" && user.source !== "anonymous") return false;
  const [, kind, name = ""] = /^(user|nkey):(.*)/s.exec(user.label) ?? [];
  const { users, nkeys } = authentication.admissions.users;
  return kind !== undefined && !(kind === "user" ? users : nkeys).has(name);
}

/** An operator's accounts are not in the options, and close their own connections when they end. */
function hasLostAccount(
  { engine, options, authentication }: RecheckHost,
  user: AcceptedUser,
): boolean {
  return (
    authentication.operator === null &&
    !hasAccount(options, engine.options.systemAccount, user.account)
  );
}

/** The service is asked again only about a client in operator mode, as in nats-server. */
function recheckCalloutUser(
  server: RecheckHost,
  link: Link,
  user: AcceptedUser,
  isOutdated: boolean,
): void {
  const { engine, authentication } = server;
  const isClient = link.kind === KIND_CLIENT;
  if (authentication.operator !== null && isClient) engine.reauthorize(link);
  else if (hasLostAccount(server, user) || (isClient && isOutdated))
    engine.close(link, "Client Closed");
  else {
    engine.updateUser(link, user);
    authentication.reviewCalloutUser(link);
  }
}

/** Whether `allowed_algorithms` excludes the user's key or signer. */
function hasDisallowedKey(crypto: Crypto, user: AcceptedUser): boolean {
  if (!crypto.allowedAlgorithms?.length) return false;
  const grant = grantOf(user);
  // The key of a bearer or of a callout's user has signed nothing.
  const own = grant?.bearer === true ? undefined : /^(?:nkey|jwt):(.*)/.exec(user.identity)?.[1];
  return [own, grant?.issuer].some(
    (key) => key !== undefined && !allowsKeys(crypto, algorithmOfNkey(key)),
  );
}
