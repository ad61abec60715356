/** What only a leaf link has: its role, what it learnt of its peer, and its permissions in both directions. */
import { detached, type Latin1 } from "../../bytes/ascii.ts";
import type { InterestEntry } from "../interest/interest.ts";
import type { Link } from "./link.ts";
import type { SubjectFilter } from "./permissions.ts";
import { PeerState } from "./peer-state.ts";
import type { Millis } from "../../contract/contract.ts";
import type { Fields } from "../../protocol/connect.ts";
import type { CrossingFilter, RemoteSpec } from "../../contract/remote-spec.ts";

const MAX_ERROR = 1024;

export class LeafState extends PeerState {
  /** The peer announces each reply of a service import by itself, not their block. */
  announcesReplies = false;
  /** Looks at every message in both directions; null = nobody does. */
  readonly filter: CrossingFilter | null;
  /** We dialled (true) or accepted (false). */
  readonly solicited: boolean;
  /** The configured remote of a solicited link. */
  readonly remote: RemoteSpec | null;
  /** Our role: interest flows up only to a hub, and permissions are enforced by it. */
  isSpoke: boolean;
  isolated = false;
  remoteCluster = "";
  remoteDomain = "";
  /** The account's name on the other side. */
  remoteAccount = "";
  /** Its server and that account, as `Account.leafPeers` counts them. */
  peerKey = "";
  /** Where the hub and the other members of its cluster take leaf nodes, as it told. */
  hubUrls: readonly string[] = [];
  /** What may be sent to the peer, and what may be taken from it (and announced to it); null = everything. */
  sendFilter: SubjectFilter | null = null;
  receiveFilter: SubjectFilter | null = null;
  /** Synthetic denies (JetStream domains), which are no violations on the hub's end. */
  quietSend: SubjectFilter | null = null;
  quietReceive: SubjectFilter | null = null;
  /** Messages that permissions kept from being sent to the peer, and from being taken from it. */
  refusedOut = 0;
  refusedIn = 0;
  #lastError = "";
  /** INFO, as far as the handshake still needs it. */
  pendingInfo: Fields | null = null;
  /** Keys of interest that the peer has not been told of yet, as there are many; no message goes there before. */
  untold: Iterator<InterestEntry | null> | null = null;
  /** It has heard of all once, and only its permissions changed since: messages need not wait. */
  isToldAgain = false;
  /** Keys of interest that stand announced to the peer. */
  announced = 0;
  /** The link's index in its account's interest table, or -1. */
  slot = -1;
  /** Added to the reconnect interval after this link closes. */
  connectDelay: Millis = 0;
  /** The link into the same cluster for whose sake this one was refused. */
  behind: Link | null = null;

  constructor(solicited: boolean, remote: RemoteSpec | null, isSpoke: boolean) {
    super();
    this.solicited = solicited;
    this.remote = remote;
    this.filter = remote?.filter ?? null;
    this.isSpoke = isSpoke;
  }

  /** The last `-ERR` text of the peer, for link views. */
  get lastError(): string {
    return this.#lastError;
  }

  set lastError(text: string) {
    this.#lastError = detached(text.slice(0, MAX_ERROR));
  }
}

/** Whether the peer may be told that somebody here wants `subject`: it may send it, or some of it where it is a wildcard. */
export function mayBeTold(leaf: LeafState, subject: Latin1): boolean {
  // What stays in a JetStream domain starts with "$".
  if (subject.startsWith("$") && leaf.quietReceive?.coversDenied(subject) === true) return false;
  return leaf.receiveFilter === null || leaf.receiveFilter.allowsAnnouncement(subject);
}

/** Whether a nats-server of this version is older than 2.10. */
export const isBeforeBlocks = (version: string): boolean => /^2\.\d\./.test(version);
