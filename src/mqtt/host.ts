/** What the MQTT layer needs from the server, and what its parts share. */
import type {
  AcceptedUser,
  Account,
  Engine,
  FeaturePort,
  Latin1,
  Link,
  Millis,
  Task,
} from "../core/index.ts";
import type { Frames } from "./messages/frames.ts";
import type { PublishEncoder } from "./messages/publish-encoder.ts";
import type { ReleaseIds } from "./messages/release-ids.ts";

/** The `mqtt` block with its defaults applied. */
export interface MqttSettings {
  readonly authTimeout: Millis;
  readonly ackWait: Millis;
  /** Whether `ack_wait` is set. Otherwise a connected member of a shared subscription keeps its open jobs. */
  readonly hasAckWait: boolean;
  /** Whether a connected client of MQTT 3 gets an open delivery again after `ackWait`. */
  readonly repeats: boolean;
  readonly maxAckPending: number;
  /** The limit on open QoS 2 deliveries to a client of MQTT 3, which cannot announce its own. */
  readonly maxQos2Pending: number;
  readonly jsApiTimeout: Millis;
  readonly streamReplicas: number;
  readonly consumerMemoryStorage: boolean;
  /** 0 means never. */
  readonly consumerInactiveThreshold: Millis;
  readonly rejectQos2Publish: boolean;
  readonly downgradeQos2Subscribe: boolean;
}

/** The JetStream that holds an account's MQTT state. */
export interface StoreLocation {
  /** Whether it is this server's own JetStream. */
  readonly isLocal: boolean;
  /** Its domain, or "". */
  readonly domain: string;
}

/** The state of a consumer of `$MQTT_msgs`, in more detail than JetStream's API gives. */
export interface ConsumerPosition {
  /** Whether a broker is reading it. */
  readonly isBound: boolean;
  /** The first message that is not acknowledged is at this sequence or later. */
  readonly start: number;
  readonly delivered: number;
  isPending(seq: number): boolean;
  /** The first stored message from `seq` on that its filter matches, or 0. */
  next(seq: number): Task<number>;
}

export interface StoredMessage {
  readonly subject: Latin1;
  readonly seq: number;
  readonly header: string;
  readonly payload: Uint8Array;
}

/** Direct access to this server's MQTT streams, for what the API cannot do. */
export interface LocalMessages {
  readonly lastSeq: number;
  positionOf(consumer: string): ConsumerPosition | null;
  /** Creates a consumer that begins at `start`, whatever its deliver policy, unless it exists. */
  createConsumer(config: object, start: number, done: (error: Error | null) => void): void;
  /** The subjects of the session records that have a finite expiry and no time of disconnect. */
  openSessions(): Task<string[]>;
  /** Makes the session records survive a power cut. */
  syncSessions(done: (error: Error | null) => void): void;
}

/** Returns a user with its current permissions, or null if it has been removed or revoked. */
export type LoginCheck = () => AcceptedUser | null;

export interface MqttHost {
  readonly engine: Engine;
  /** The current settings. A reload replaces them. */
  readonly settings: MqttSettings;
  /** In operator mode the password is a user JWT. */
  readonly takesJwts: boolean;
  readonly started: Millis;
  readonly version: string;
  readonly isLameDuck: boolean;
  /** Whether messages may go to other servers. */
  readonly hasLinks: boolean;
  /**
   * Calls `done` when spools have committed the link's messages, or have lost one. False if nothing is
   * pending. Without `outlastsLink`, the wait may end with the link.
   */
  whenSpooled(link: Link, done: (isKept: boolean) => void, outlastsLink: boolean): boolean;
  /** Call this at the link's login. The check still works after the link has closed. */
  watchLogin(link: Link): LoginCheck;
  locate(account: string): StoreLocation;
  /** The error that keeps a stream of this server from writing, such as a full disk, or null. */
  writeFailure(account: string, stream: string): string | null;
  localMessages(account: string): LocalMessages | null;
  /** A copy of a committed message of this server. Null if it is gone, or the read would have to wait. */
  readAtOnce(account: string, stream: string, seq: number): StoredMessage | null;
  /** How far the clock has jumped since this server stored a message; 0 if another server did. */
  dateShift(account: string, stream: string, seq: number): number;
  /**
   * Returns a function that tells whether the linked stores know the filters that the account's
   * consumers have now. It also returns true once waiting for them has timed out.
   */
  watchAnnouncement(account: Account): () => boolean;
}

/** The state that all connections of one broker share. */
export interface Context {
  readonly host: MqttHost;
  readonly engine: Engine;
  readonly port: FeaturePort;
  readonly frames: Frames;
  readonly encoder: PublishEncoder;
  readonly releaseIds: ReleaseIds;
  readonly isStopping: boolean;
  /** A random name that is valid as a subject token and as a consumer name. */
  randomName(): string;
}
