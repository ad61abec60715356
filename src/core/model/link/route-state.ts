/** The state of a route: its peer, its pool index and the features that the peer supports. */
import type { Millis } from "../../contract/contract.ts";
import type { RouteCredentials } from "../../contract/options.ts";
import type { MemberInfo, RouteSpec } from "../../contract/route-spec.ts";
import type { Latin1 } from "../../bytes/ascii.ts";
import type { Fields } from "../../protocol/connect.ts";
import type { SubjectFilter } from "./permissions.ts";
import { PeerState } from "./peer-state.ts";

/** What `runtime/schedule/route-share.ts` keeps for one route. */
interface Share {
  /** The engine's leaf time at the route's last input, or null before the first. */
  leafTime: Millis | null;
  /** The last slice ended before the input did. */
  hasWaited: boolean;
  /** Until then, leaf time extends the route's slices. */
  validUntil: Millis;
  /** The route's input is not timed before this. */
  sliceBegins: Millis;
}

export class RouteState extends PeerState {
  /** The dial settings, or null if the peer dialled this server. */
  readonly spec: RouteSpec | null;
  /**
   * What to dial when this route closes. May be inherited from another route to the same member.
   */
  redial: RouteSpec | null;
  /**
   * A configured route to the same member, which is dialled beside `redial`. An address from gossip
   * has few retries, and the configured one may be down or lead to another member by then.
   */
  configuredRedial: RouteSpec | null = null;
  /** The peer's last INFO about itself. */
  info: MemberInfo | null = null;
  poolIndex = 0;
  /** Whether the route carries a single account, whose name is then left out of control lines. */
  isDedicated = false;
  /** The compression mode that was configured at the time of the negotiation. */
  configured = "";
  /** The peer's credentials, kept to check them again after a reload. */
  credentials: RouteCredentials | null = null;
  /** CONNECT, as long as the peer's password is being checked. */
  pendingConnect: Fields | null = null;
  /**
   * Peer capabilities: origin clusters in LS+ and LMSG (`lnoc`), in LS- (`lnocu`), and an origin
   * for leaf nodes without a cluster (`ln`).
   */
  knowsOrigins = false;
  endsOrigins = false;
  knowsNameless = false;
  /**
   * The first account with interest on this route. Its plain interest is keyed by subject alone.
   */
  firstAccount: Latin1 = "";
  /** The leaf cluster that the current message came from, or "". */
  origin: Latin1 = "";
  /** The current message belongs to an account that this server does not know. */
  isUnknownAccount = false;
  /** The subjects that may be received and announced, and those that may be sent. Null allows all. */
  importFilter: SubjectFilter | null = null;
  exportFilter: SubjectFilter | null = null;
  /** Runs at the peer's next PONG, for example to dial the next route of the pool. */
  onAnswer: (() => void) | null = null;
  readonly share: Share = { leafTime: null, hasWaited: false, validUntil: 0, sliceBegins: 0 };

  constructor(spec: RouteSpec | null) {
    super();
    this.spec = spec;
    this.redial = spec;
  }
}
