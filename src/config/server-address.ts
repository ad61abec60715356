/** A server in the same process, which a program may pass in place of its URL. */
export interface ServerAddress {
  /** Where other members of the cluster connect. */
  readonly routeUrl: string;
  /** Where leaf nodes connect. */
  readonly leafUrl: string;
}
