/** A login at a remote's hub that leaves the device's own link alone, for the doctor and for a proof. */
import type { LeafRemoteOptions, LoadedOptions, ServerUrl } from "../../config/index.ts";
import {
  type DialCause,
  type DialFailure,
  type Latin1,
  type Link,
  type Message,
  type Millis,
  printable,
} from "../../core/index.ts";
import { failuresText } from "../../fleet/contract/failures.ts";
import type { Remote } from "../../runtime/remotes/remote.ts";
import { joinHostPort } from "../../transports/address-format.ts";
import { NodeCrypto } from "../../platform/crypto/crypto.ts";
import { nodePlatform, type ServerPlatform } from "../../platform/platform.ts";
import { FrondServer } from "../server.ts";

const NO_LOG = { debugEnabled: false, traceEnabled: false, log: () => undefined };
/** The first pause between attempts, in place of the configured `reconnect`. */
const RECONNECT: Millis = 100;
const POLL_INTERVAL: Millis = 50;
/** The hub's interest, or a late refusal, is expected within this time and four round trips. */
const INTEREST_TIME: Millis = 1500;
/** The timeouts before the peer's first byte, and after it. A handshake is slow on a thin line. */
const [SILENCE_TIMEOUT, HANDSHAKE_TIMEOUT]: readonly [Millis, Millis] = [12_000, 60_000];

const REFUSALS = new Set<DialCause>([
  "authentication",
  "limit",
  "tls",
  "certificate_name",
  "local",
]);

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

export interface TrialHooks {
  /** Supplies the sockets and the clock. */
  readonly platform?: ServerPlatform;
  /** The link subscribes to this subject, if it may. */
  readonly subject?: Latin1;
  received?(m: Message): void;
}

/** Its link announces none of the configuration's interest, and routes no message. */
export class TrialLogin {
  /** It is never started, so it opens no port and no store. Stop it to end the trial. */
  readonly server: FrondServer;
  #remote: Remote | null = null;
  /** The causes of the failed attempts at each address that has retries left. */
  readonly #failures = new Map<string, DialCause[]>();
  /** The last error at each address. */
  readonly #reasons = new Map<string, string>();
  #counted: DialFailure | null = null;
  #failed: Login = { outcome: "unanswered", address: "", reason: "the hub did not answer in time" };

  constructor(
    { options, origin }: Pick<LoadedOptions, "options" | "origin">,
    hooks: TrialHooks = {},
  ) {
    // A server closes its crypto when it stops.
    const platform = { ...(hooks.platform ?? nodePlatform()), crypto: new NodeCrypto() };
    const eager = { ...options, leafnodes: { ...options.leafnodes, reconnect: RECONNECT } };
    this.server = new FrondServer(eager, { logger: NO_LOG, origin, platform });
    this.server.advertised.isReadOnly = true;
    const { engine } = this.server;
    // These names keep the hub from replacing the device's link, and a Frond hub from listing this one.
    const serverId = `${this.server.serverId}-check`;
    Object.assign(engine.options, { serverId, serverName: serverId, clusterName: "" });
    const takes = (m: Message): boolean => {
      hooks.received?.(m);
      return true;
    };
    engine.hooks.firstInterest = ({ leaf }) => {
      if (leaf === null) return null;
      leaf.intake = { takes, covers: () => true };
      return hooks.subject && leaf.receiveFilter?.allowsAnnouncement(hooks.subject) !== false
        ? hooks.subject
        : null;
    };
  }

  async dial(options: LeafRemoteOptions, only?: ServerUrl): Promise<Remote> {
    await this.server.prepare();
    this.server.checkRunning();
    const remote = this.server.remotes.create({ ...options, fleet: null, spool: null });
    if (only !== undefined) remote.dialOnly(only);
    const addresses = (only ? [only] : options.urls).map(addressOf);
    for (const address of addresses) this.#failures.set(address, []);
    this.#failed = { ...this.#failed, address: addresses[0] ?? "" };
    remote.start();
    return (this.#remote = remote);
  }

  /** Call it often after `dial`. Null while a link is up, or an address has retries left. */
  checkFailure(): Login | null {
    const remote = this.#remote;
    if (remote === null || remote.state === "up") return null;
    const failure = remote.lastFailure;
    if (failure !== null && failure !== this.#counted) {
      this.#counted = failure;
      const { address, cause } = failure;
      const causes = this.#failures.get(address) ?? [];
      // Each cause has its own retries, so a slow line's timeouts do not use up those of a token.
      if (causes.filter((one) => one === cause).length < retriesAfter(failure, remote))
        causes.push(cause);
      else this.#failures.delete(address);
      this.#reasons.set(address, printable(remote.lastErrorText));
      const outcome = isRefused(failure) ? "refused" : "unanswered";
      if (outcome === "refused" || this.#failed.outcome !== "refused")
        this.#failed = { outcome, address, reason: printable(remote.lastErrorText) };
    }
    return this.#failures.size === 0 ? this.#failed : null;
  }

  /** Dials, waits for the outcome, and ends the trial. */
  async run(options: LeafRemoteOptions, inspection?: Inspection, only?: ServerUrl): Promise<Login> {
    const { clock } = this.server.platform;
    try {
      const remote = await this.dial(options, only);
      for (const began = clock.now(); ; await this.#pause()) {
        if (remote.state === "up" && (await this.#staysUp(remote, inspection)))
          return { outcome: "accepted", address: addressOf(remote.currentUrl), reason: "" };
        const timeout = remote.wireTraffic.in.wire > 0 ? HANDSHAKE_TIMEOUT : SILENCE_TIMEOUT;
        if (this.checkFailure() !== null || clock.now() - began > timeout)
          return this.#withOtherAddresses(this.#failed);
      }
    } finally {
      await this.server.stop();
    }
  }

  #withOtherAddresses(login: Login): Login {
    const others = [...this.#reasons].filter(([address]) => address !== login.address);
    if (others.length === 0) return login;
    return { ...login, reason: `${login.reason}; at ${printable(failuresText(others))}` };
  }

  /** A hub can still close a link with an error after its handshake. */
  async #staysUp(remote: Remote, inspection?: Inspection): Promise<boolean> {
    const [{ link }, { clock }] = [remote, this.server.platform];
    if (link === null) return false;
    const end = clock.now() + INTEREST_TIME + 4 * (link.paced?.line.answerTime ?? 0);
    while (remote.link === link && clock.now() < end && inspection?.isComplete(link) !== true)
      await this.#pause();
    if (remote.link !== link) return false;
    inspection?.inspect(link);
    return true;
  }

  #pause(): Promise<void> {
    const { clock } = this.server.platform;
    return new Promise((resolve) => void clock.at(clock.now() + POLL_INTERVAL, resolve, false));
  }
}

const addressOf = ({ host, port }: ServerUrl): string => joinHostPort(host, port);

/**
 * How many failed attempts a working configuration may need. A remote lengthens its timeouts to fit a
 * slow line, and tries a token's other form and a certificate's other name.
 */
function retriesAfter({ cause, hasAnswered }: DialFailure, { state }: Remote): number {
  if (cause === "timeout") return hasAnswered ? 4 : 2;
  // A host name or a balancer may lead the next attempt to another member.
  if (["closed", "unreachable", "http"].includes(cause)) return 3;
  return Number(state !== "waiting" || cause === "certificate_name");
}

function isRefused({ cause, error, hasAnswered }: DialFailure): boolean {
  if (REFUSALS.has(cause)) return true;
  // A hub without TLS has no cause of its own. After a hub's timeout, the text continues.
  const lacksTls = error.endsWith("does not look like a TLS handshake");
  // Without a NATS greeting, the peer may be a captive portal.
  return hasAnswered && (cause === "protocol" || lacksTls);
}
