/** Logs in to a remote's hub under another server name, and reports what the hub answered. */
import { setTimeout as sleep } from "node:timers/promises";
import {
  type LeafRemoteOptions,
  type LoadedOptions,
  loadConfig,
  type ServerUrl,
} from "../../../../config/index.ts";
import { type DialCause, type DialFailure, type Link, printable } from "../../../../core/index.ts";
import type { Remote } from "../../../../leaf/remotes/remote.ts";
import { nodeHost } from "../../../../server/node/host.ts";
import { joinHostPort } from "../../../../transports/address-format.ts";

export interface Login {
  /** One address that accepts outweighs all others, and a refusal outweighs a missing answer. */
  readonly outcome: "accepted" | "refused" | "unanswered";
  /** The `host:port` that decided the outcome. */
  readonly address: string;
  /** In plain, printable words. It is empty if the hub accepted the login. */
  readonly reason: string;
}

/** Reads what the hub announces on an accepted link. */
export interface Inspection {
  /** Whether the expected interest has arrived, which ends the wait early. */
  isComplete(link: Link): boolean;
  inspect(link: Link): void;
}

const POLL_INTERVAL = 50;
/** The hub's interest, or a late refusal, is expected within this time and four round trips. */
const INTEREST_TIME = 1500;
const LOGIN_TIMEOUT = 15_000;
/** The timeout while a hub that has answered is in its handshake, which is slow on a thin line. */
const HANDSHAKE_TIMEOUT = 60_000;
/** A longer `reconnect` would leave no time for the other URLs. */
const MAX_RECONNECT = 1000;

const REFUSALS = new Set<DialCause>([
  "authentication",
  "limit",
  "tls",
  "certificate_name",
  "local",
]);

/** Tries each enabled remote of a file. Throws a `ConfigError` if the file does not load. */
export function tryLogins(file: string): Promise<Login[]> {
  const loaded = loadConfig(nodeHost(), file);
  const remotes = loaded.options.leafnodes.remotes.filter(isDialled);
  return Promise.all(remotes.map((remote) => tryLogin(loaded, remote)));
}

export const isDialled = ({ disabled, urls }: LeafRemoteOptions): boolean =>
  !disabled && urls.length > 0;

/** The refusals at a remote's URLs, apart from the address that has accepted the login. */
export async function otherRefusals(
  loaded: LoadedOptions,
  remote: LeafRemoteOptions,
  accepted: Login,
): Promise<Login[]> {
  const logins: Login[] = [];
  // One at a time, because the account may have only one spare connection.
  for (const url of remote.urls)
    if (joinHostPort(url.host, url.port) !== accepted.address)
      logins.push(await tryLogin(loaded, remote, undefined, url));
  return logins.filter(({ outcome }) => outcome === "refused");
}

export async function tryLogin(
  { options, origin }: LoadedOptions,
  remoteOptions: LeafRemoteOptions,
  inspection?: Inspection,
  only?: ServerUrl,
): Promise<Login> {
  const { TrialLogin } = await import("../../../../server/fleet/trial-login.ts");
  const reconnect = Math.min(options.leafnodes.reconnect, MAX_RECONNECT);
  const leafnodes = { ...options.leafnodes, reconnect };
  const trial = new TrialLogin({ options: { ...options, leafnodes }, origin });
  try {
    return await outcomeOf(
      await trial.dial(remoteOptions, only),
      only ? [only] : remoteOptions.urls,
      inspection,
    );
  } finally {
    await trial.server.stop();
  }
}

async function outcomeOf(
  remote: Remote,
  urls: readonly ServerUrl[],
  inspection?: Inspection,
): Promise<Login> {
  const began = performance.now();
  const untried = new Set(urls.map(({ host, port }) => joinHostPort(host, port)));
  const [first = ""] = untried;
  let failed: Login = {
    outcome: "unanswered",
    address: first,
    reason: "the hub did not answer in time",
  };
  for (;;) {
    if (remote.state === "up" && (await staysUp(remote, inspection))) {
      const { host, port } = remote.currentUrl;
      return { outcome: "accepted", address: joinHostPort(host, port), reason: "" };
    }
    const failure = remote.lastFailure;
    if (failure !== null) untried.delete(failure.address);
    if (failure !== null && failed.outcome !== "refused") {
      const outcome = isRefused(failure) ? "refused" : "unanswered";
      failed = { outcome, address: failure.address, reason: printable(remote.lastErrorText) };
    }
    const timeout = remote.link?.leaf?.remoteId ? HANDSHAKE_TIMEOUT : LOGIN_TIMEOUT;
    // After a refused token, the remote at once tries the token's other form.
    const hasTriedAll = untried.size === 0 && remote.state === "waiting";
    if (hasTriedAll || performance.now() - began > timeout) return failed;
    await sleep(POLL_INTERVAL);
  }
}

function isRefused({ cause, error, hasAnswered }: DialFailure): boolean {
  if (REFUSALS.has(cause)) return true;
  // A hub without TLS has no cause of its own. After a hub's timeout, the text continues.
  const lacksTls = error.endsWith("does not look like a TLS handshake");
  // Without a NATS greeting, the peer may be a captive portal.
  return hasAnswered && (cause === "protocol" || lacksTls);
}

/** A hub can still close a link with an error after its handshake. */
async function staysUp(remote: Remote, inspection?: Inspection): Promise<boolean> {
  const { link } = remote;
  if (link === null) return false;
  const end = performance.now() + INTEREST_TIME + 4 * (link.paced?.line.answerTime ?? 0);
  while (remote.link === link && performance.now() < end && inspection?.isComplete(link) !== true)
    await sleep(POLL_INTERVAL);
  if (remote.link !== link) return false;
  inspection?.inspect(link);
  return true;
}
