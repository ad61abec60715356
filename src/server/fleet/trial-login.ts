/** A login at a remote's hub that leaves the device's own link alone, for the doctor and for a proof. */
import type { LeafRemoteOptions, LoadedOptions, ServerUrl } from "../../config/index.ts";
import type { Latin1, Message } from "../../core/index.ts";
import type { Remote } from "../../leaf/remotes/remote.ts";
import { NodeCrypto } from "../node/crypto.ts";
import { nodePlatform, type ServerPlatform } from "../node/platform.ts";
import { FrondServer } from "../server.ts";

const NO_LOG = { debugEnabled: false, traceEnabled: false, log: () => undefined };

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

  constructor(
    { options, origin }: Pick<LoadedOptions, "options" | "origin">,
    hooks: TrialHooks = {},
  ) {
    // A server closes its crypto when it stops.
    const platform = { ...(hooks.platform ?? nodePlatform()), crypto: new NodeCrypto() };
    this.server = new FrondServer(options, { logger: NO_LOG, origin, platform });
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
    remote.start();
    return remote;
  }
}
