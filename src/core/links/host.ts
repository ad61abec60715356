/** The part of the engine that link protocols depend on. */
import type { Authenticator, AuthVerdict } from "../contract/contract.ts";
import type { Latin1 } from "../bytes/ascii.ts";
import type { ClusterRouting } from "../routing/host.ts";
import type {
  acceptTraced,
  mayAskForTrace,
  traceOversized,
} from "../routing/trace/trace-request.ts";
import type { Link } from "../model/link/link.ts";
import type { SharingHost } from "../sharing/host.ts";
import type { GatewaySpec } from "../contract/gateway-spec.ts";
import type { RemoteSpec } from "../contract/remote-spec.ts";
import type { RouteSpec } from "../contract/route-spec.ts";

/** The code that only an engine with routes and gateways needs. */
export interface Clustering extends ClusterRouting {
  checkHubInterest(engine: LinksHost, link: Link, subject: Latin1): boolean;
}

/** Starts the traces that messages ask for. */
export interface Tracing {
  readonly mayAskForTrace: typeof mayAskForTrace;
  readonly acceptTraced: typeof acceptTraced;
  readonly traceOversized: typeof traceOversized;
}

export interface LinksHost extends SharingHost {
  /** Null in an engine that ignores tracing headers. */
  readonly tracing: Tracing | null;
  readonly clustering: Clustering | null;
  readonly authenticator: Authenticator;
  /** Delivers the result of an asynchronous authentication. */
  authenticated(link: Link, verdict: AuthVerdict): void;
  /** Writes output that was produced outside a call from the driver. */
  flush(): void;
}

/** What is known of the peer of a link that this server dialled. */
export type DialledSpec = RemoteSpec | RouteSpec | GatewaySpec;
