/** What only a route has: who is on the other side, its place in the pool, and what the peer understands. */
import type { RouteCredentials } from "../../contract/options.ts";
import type { MemberInfo, RouteSpec } from "../../contract/route-spec.ts";
import type { Latin1 } from "../../bytes/ascii.ts";
import type { Fields } from "../../protocol/connect.ts";
import type { SubjectFilter } from "./permissions.ts";
import { PeerState } from "./peer-state.ts";

export class RouteState extends PeerState {
  /** Whom we dialled; null: the peer dialled us. */
  readonly spec: RouteSpec | null;
  /** Whom to dial when this route ends: also where another one to the same member was dialled. */
  redial: RouteSpec | null;
  /** The peer's last INFO about itself. */
  info: MemberInfo | null = null;
  poolIndex = 0;
  /** It speaks for one account, which no line names. */
  isDedicated = false;
  /** The mode that was configured when it was agreed on. */
  configured = "";
  /** What the peer wants to be let in with, to be asked about again when that changes. */
  asked: RouteCredentials | null = null;
  /** CONNECT, as long as the peer's password is being checked. */
  pendingConnect: Fields | null = null;
  /** LS+ and LMSG name the cluster of a leaf node; LS- too; leaf nodes without one are marked as well. */
  knowsOrigins = false;
  endsOrigins = false;
  knowsNameless = false;
  /** The account that interest was first told of: its plain interest is kept by the subject alone. */
  firstAccount: Latin1 = "";
  /** Where the message at hand came from: the cluster of a leaf node of the peer's, or "". */
  origin: Latin1 = "";
  /** The message at hand is of an account that this server does not know. */
  isOfUnknown = false;
  /** What may be announced to members, and what is taken from them; null = everything. */
  importFilter: SubjectFilter | null = null;
  exportFilter: SubjectFilter | null = null;
  /** What waits for the peer's next PONG: the next connection of the pool is dialled then. */
  onAnswer: (() => void) | null = null;

  constructor(spec: RouteSpec | null) {
    super();
    this.spec = spec;
    this.redial = spec;
  }
}
