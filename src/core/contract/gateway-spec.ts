/** What the engine must know of an outbound gateway connection. */

export interface GatewaySpec {
  /** The name of the cluster that was dialled. */
  readonly gateway: string;
  /** The `host:port` that was dialled. */
  readonly address: string;
  /** The cluster is in the configuration, and was not discovered. */
  readonly isExplicit: boolean;
  readonly user: string;
  readonly pass: string;
}

/** Another cluster and its gateway addresses, as gossip names it. */
export interface KnownCluster {
  readonly name: string;
  readonly urls: readonly string[];
}
