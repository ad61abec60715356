/** Checks that the hubs among the examined files accept the credentials of the leaves' remotes. */
import { compareSync } from "bcryptjs";
import { ConfigAuthenticator, publicKeyOfSeed, signNonce } from "../../../../auth/index.ts";
import type { LeafRemoteOptions, Options, ServerUrl } from "../../../../config/index.ts";
import type { AuthRequest, Credentials } from "../../../../core/index.ts";
import { authOptions } from "../../../../server/login/auth-options.ts";
import { NodeCrypto } from "../../../../platform/crypto/crypto.ts";
import { credentialsInUrl } from "../../../../runtime/remotes/credentials.ts";
import { hidesToken } from "../../../../runtime/remotes/token-login.ts";
import type { Examination } from "./finding.ts";
import { LOCAL, urlPath } from "./remotes.ts";

const NONCE = "doctor";

/** Compares hashes at once, as there are no other clients to serve meanwhile. */
class BlockingCrypto extends NodeCrypto {
  override bcryptCompare(
    plain: string,
    hash: string,
    _: unknown,
    done: (ok: boolean) => void,
  ): void {
    done(matchesHash(plain, hash));
  }
}

export function matchesHash(plain: string, hash: string): boolean {
  try {
    return compareSync(plain, hash);
  } catch {
    return false;
  }
}

/** `ofNats` has the files that nats-server runs. */
export function checkLeafLogins(exams: readonly Examination[], ofNats: readonly string[]): void {
  for (const leaf of exams) {
    const others = exams.filter((other) => other !== leaf);
    for (const [i, remote] of leaf.loaded.options.leafnodes.remotes.entries()) {
      for (const [k, url] of remote.urls.entries()) {
        const hubs = remote.disabled ? [] : hubsAt(url, leaf, others);
        const [hub] = hubs;
        if (hub === undefined) noteToken(leaf, urlPath(leaf, i, k), url);
        else if (hubs.every((each) => refuses(each, remote, url, ofNats.includes(each.file)))) {
          leaf.add("error", urlPath(leaf, i, k), [
            `${hub.file} does not accept ${describe(credentialsOf(remote, url))}`,
            "the hub refuses every attempt with Authorization Violation",
            `use credentials from ${hub.file}; leafnodes { authorization } replaces its other users`,
          ]);
        }
      }
    }
  }
}

function noteToken(leaf: Examination, at: readonly (string | number)[], url: ServerUrl): void {
  if (url.user === null || url.password !== null) return;
  leaf.add("note", at, [
    "a name without a password is sent as a token",
    "the hub accepts it only if that is its token",
    "if it is a user's name, write user:password@; to check it, also give the hub's file",
  ]);
}

/** The servers that a URL may lead to. Files do not know their public names, so ports decide. */
export function hubsAt(
  url: ServerUrl,
  leaf: Examination,
  others: readonly Examination[],
): Examination[] {
  const listening = others.filter((hub) => listensAt(hub.loaded.options, url));
  const named = listening.filter((hub) => isNamedBy(hub.loaded.options, url));
  if (named.length > 0) return named;
  // A hub that accepts a remote with another host is probably that other host.
  const isElsewhere = (hub: Examination): boolean =>
    leaf.loaded.options.leafnodes.remotes.some(
      (remote) =>
        remote.urls.every(({ host }) => host !== url.host) &&
        remote.urls.some((to) => listensAt(hub.loaded.options, to) && !refuses(hub, remote, to)),
    );
  return listening.filter((hub) => !isElsewhere(hub));
}

const isWebSocket = (url: ServerUrl): boolean => url.scheme.startsWith("ws");

function listensAt({ leafnodes, websocket }: Options, url: ServerUrl): boolean {
  const listener = isWebSocket(url) ? websocket : leafnodes;
  return listener?.port === url.port || listener?.advertise === `${url.host}:${url.port}`;
}

function isNamedBy({ leafnodes, serverName }: Options, { host }: ServerUrl): boolean {
  if (LOCAL.test(host) && LOCAL.test(leafnodes.host)) return true;
  const advertised = leafnodes.advertise?.replace(/:\d+$/, "");
  return [leafnodes.host, advertised].includes(host) || host.split(".")[0] === serverName;
}

/**
 * Whether the hub's own authenticator rejects the remote. False if only a running server could
 * tell.
 */
function refuses(
  hub: Examination,
  remote: LeafRemoteOptions,
  url: ServerUrl,
  isNats = false,
): boolean {
  const { options } = hub.loaded;
  const auth = authOptions(options, "");
  const isOperated = options.operator.length + options.trustedKeys.length > 0;
  const isDelegated = Boolean(options.authorization?.authCallout) || auth.trustedProxies.length > 0;
  const mapsCertificates = auth.leafnodes.tlsMap || (isWebSocket(url) && auth.websocket.tlsMap);
  if (isOperated || isDelegated || mapsCertificates || remote.credentials !== null) return false;
  const crypto = new BlockingCrypto();
  const given = credentialsOf(remote, url);
  const isHidden = given.authToken !== "" && hidesToken(remote, !isNats);
  const request: AuthRequest = {
    link: 0,
    kind: "leaf",
    connectionType: isWebSocket(url) ? "LEAFNODE_WS" : "LEAFNODE",
    credentials: isHidden ? { ...given, user: "" } : given,
    name: "",
    lang: "",
    version: "",
    nonce: NONCE,
    host: "127.0.0.1",
    tls: null,
    now: crypto.now(),
    // `BlockingCrypto` has no asynchronous results, so exceptions reach the caller.
    failed: () => {},
  };
  let isAccepted = false;
  const authenticator = new ConfigAuthenticator(auth, crypto, () => undefined);
  const verdict = authenticator.authenticate(request, ({ ok }) => (isAccepted = ok));
  return !(verdict?.ok ?? isAccepted);
}

function credentialsOf(remote: LeafRemoteOptions, url: ServerUrl): Credentials {
  const crypto = new NodeCrypto();
  const seed = remote.nkey ?? "";
  return {
    user: "",
    pass: "",
    authToken: "",
    jwt: "",
    proxySig: "",
    nkey: publicKeyOfSeed(crypto, seed) ?? "",
    sig: signNonce(crypto, seed, NONCE, "leaf") ?? "",
    ...credentialsInUrl(remote, url),
  };
}

/** Names the credentials without showing a secret. */
function describe({ user, authToken, nkey }: Credentials): string {
  if (nkey !== "") return `the nkey ${nkey}`;
  if (authToken !== "") return "this token, or this user without a password";
  if (user === "") return "a leaf without credentials";
  return `the user ${JSON.stringify(user)} with this password`;
}
