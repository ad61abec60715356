import { Authenticator, NatsConnection } from '@nats-io/transport-node';

/** The result of an audit. Dates are RFC 3339. */
type GapCause = "missing_at_hub" | "waiting" | "discarded" | "damaged" | "purged" | "expired";
/** Readings that the hub lacks. They were published between `from` and `to`. */
interface AuditGap {
    readonly count: number;
    readonly from: string;
    readonly to: string;
    readonly cause: GapCause;
}
type UnknownCause = "no_contact" | "no_history" | "other_disk" | "expired";
/** A part of the period that the audit cannot check. */
interface UnknownPeriod {
    readonly from: string;
    readonly to: string;
    readonly cause: UnknownCause;
}
interface AuditRow {
    readonly name: string;
    /** `gaps`: the list is exact up to the device's last contact. `unknown`: it may be incomplete. */
    readonly state: "complete" | "gaps" | "unknown";
    readonly gaps: readonly AuditGap[];
    readonly unknown: readonly UnknownPeriod[];
    /** The device has sent about this many messages without its own ID in the period, which no audit can check. */
    readonly unchecked: number;
    /** With `repair`, if the device was asked for readings: the request's ID and state, and its answer if any. */
    readonly repair?: {
        readonly id: string;
        readonly state: string;
        readonly text: string;
    };
}

/** A fault of a device or of the hub. */
interface Problem {
    readonly code: ProblemCode;
    readonly scope: "device" | "hub";
    /** A sentence that can contain the device's own text: escape it. */
    readonly text: string;
    readonly remedy: string;
    /** The names of the members or fronts that have the problem, if it is one of single machines. */
    readonly servers?: readonly string[];
}
interface ProblemRow {
    readonly scope: "device" | "hub";
    /** When the problem is listed. */
    readonly meaning: string;
    /** A remedy never contains a device's name, which may be unsafe to paste into a shell. */
    readonly remedy: string;
}
/** The manual prints these rows. Devices' statuses and users' alerts contain the codes, so a code never changes. */
declare const PROBLEMS: Readonly<Record<"account_full" | "away_too_long" | "change_waiting" | "consumer_limit" | "consumer_offline" | "consumer_settings" | "credentials_expired" | "credentials_expiring" | "credentials_revoked" | "data_flood" | "discards" | "duplicate_device" | "duplicate_window" | "excluded_subject" | "failing_command" | "front_lacks_revocations" | "front_missing" | "hub_authority_expiring" | "hub_certificate_expiring" | "hub_consumer_offline" | "hub_disk_low" | "hub_expiry_delayed" | "hub_refuses_writes" | "hub_unclean_stop" | "member_missing" | "mirror_diverged" | "mirror_failing" | "missing_permission" | "no_quorum" | "not_added" | "other" | "oversized_command" | "queue_full" | "readings_denied" | "readings_waiting" | "result_flood" | "results_denied" | "results_not_stored" | "spool_failed" | "spool_full" | "spool_near_limit" | "stale_max_age" | "store_changed" | "store_failed" | "stray_commands" | "stream_failed" | "stream_full" | "stream_offline" | "subject_flood" | "super_cluster" | "ttl_refused" | "unanswerable_request" | "unreadable_status" | "wrong_clock", ProblemRow>>;
/** A later release may add codes. */
type ProblemCode = keyof typeof PROBLEMS;

/** The states that a device publishes. The manager derives all others. */
type ResultState = "done" | "failed" | "timeout" | "expired";

/** Dates are RFC 3339, and durations are in seconds. A member is absent if it is not known. */
interface StreamDevice {
    readonly name: string;
    readonly state: "online" | "offline" | "unknown";
    readonly last_seen?: string | undefined;
    /** The commands that wait at the hub. */
    readonly waiting?: number | undefined;
    /** What is wrong with its consumer or its status. */
    readonly fault?: string | undefined;
    readonly problems: readonly Problem[];
    /** When the hub stored the status, which the remaining members come from. */
    readonly status_time?: string | undefined;
    readonly version?: string | undefined;
    /** Changes with a new disk or a deleted `store_dir`. */
    readonly store_id?: string | undefined;
    readonly uptime?: number | undefined;
    /** The commands that wait on the device for a subscriber. */
    readonly queued?: number | undefined;
    readonly backlog?: Backlog | undefined;
    readonly discarded?: number | undefined;
    readonly discards?: Readonly<Record<string, number>> | undefined;
    readonly problem?: string | undefined;
    readonly last_error?: string | undefined;
    readonly last_error_time?: string | undefined;
    /** How often the device has started after a power cut or a crash. */
    readonly unclean_stops?: number | undefined;
    /** The serial of the configuration from the office: 0 at first, and absent without `config_keys`. */
    readonly config?: number | undefined;
    /** Identifies that configuration's text. */
    readonly config_hash?: string | undefined;
    /** The hub address that the device's link uses. */
    readonly hub_url?: string | undefined;
    readonly jwt_expires?: string | undefined;
    readonly cert_expires?: string | undefined;
}
interface Backlog {
    readonly msgs: number;
    readonly bytes: number;
    readonly oldest_age: number;
    readonly discards_in?: number | undefined;
}
interface StreamFleet {
    /** By the hub's clock, in milliseconds since 1970. */
    readonly now: number;
    /** How long the hub keeps a command, in milliseconds; 0 for no limit. */
    readonly maxAge: number;
    readonly devices: readonly StreamDevice[];
    /** What could not be learned, in sentences. */
    readonly gaps: readonly string[];
    /** The problems of the hub. Each device has its own. */
    readonly problems: readonly Problem[];
    /** Absent if the hub has no readings. */
    readonly retention?: Retention;
}
/** How long the hub keeps readings, in seconds. */
interface Retention {
    /** The age of the oldest stored reading. */
    readonly span: number;
    /** How far back the stream's limits will reach at the average rate so far, once that rate is known. */
    readonly expected?: number;
    readonly max_age?: number;
}
type RequestState = ResultState | "waiting" | "queued" | "cancelled" | "lost" | "unknown";
/** What has become of a request at one device. */
interface RequestRow {
    readonly id: string;
    readonly name: string;
    readonly state: RequestState;
    /** `data` as UTF-8 text, or null without a result. */
    readonly answer: string | null;
    readonly data?: Uint8Array | undefined;
    /** Why the request is not done, unless it is still on its way. */
    readonly error: string | null;
    readonly error_code?: string | undefined;
    /** The full size in bytes of an answer that was cut. */
    readonly truncated?: number | undefined;
    readonly subject?: string | undefined;
    /** When the hub stored the request and its result, in RFC 3339. */
    readonly sent?: string | undefined;
    readonly finished?: string | undefined;
    /** The answer came after the request had ended without one, and has replaced that state. */
    readonly late?: boolean | undefined;
    /** An MQTT 3 client has acknowledged the request, which does not show that its work is done. */
    readonly ack_only?: boolean | undefined;
    /** The request had `noAnswer`, and was sent to a subscriber. That does not show that its work is done. */
    readonly sent_only?: boolean | undefined;
    /** Why the request stays `queued`, if its device has reported that, and the remedy. */
    readonly hint?: string | undefined;
    /** False for `noAnswer`. Only a `queued` request has it, until `prune` deletes its command. */
    readonly needs_answer?: boolean | undefined;
    /** `prune` has deleted the result, and kept its state because the ID is open at another device. */
    readonly pruned?: boolean | undefined;
}

type FileContent = string | Uint8Array;
/**
 * Logs in with the content of a `.creds` file, whose key may be Ed25519 or ML-DSA. A function is
 * called at each connection attempt. Throws for content that is unusable.
 */
declare function credsAuthenticator(creds: FileContent | (() => FileContent)): Authenticator;
/** As `credsAuthenticator`, for a seed or the content of a file that has one. */
declare function nkeyAuthenticator(seed: FileContent | (() => FileContent)): Authenticator;

type FleetErrorCode = "BAD_ARGUMENT" | "NO_FLEET" | "NO_DEVICE" | "NO_REQUEST" | "ID_IN_USE" | "NO_JETSTREAM" | "DENIED" | "UNAVAILABLE" | "REFUSED";
declare class FleetError extends Error {
    name: string;
    readonly code: FleetErrorCode;
    constructor(code: FleetErrorCode, message: string, cause?: unknown);
}

interface FleetManagerOptions {
    /** The hub's JetStream domain, if the connection reaches it through a leaf link. */
    readonly domain?: string | undefined;
    /** The prefix of an imported JetStream API. */
    readonly apiPrefix?: string | undefined;
    /** Milliseconds to wait for each answer of the hub. The default is 5,000. */
    readonly timeout?: number | undefined;
}

interface AuditOptions {
    /** The period of the publishes: a date, or the milliseconds before the hub's present time. */
    readonly since: Date | number;
    /** Exclusive. The default is the present. */
    readonly until?: Date | number | undefined;
    /** `*` in a name stands for any characters. The default is all devices. */
    readonly devices?: readonly string[] | undefined;
    /** Asks the devices for the readings that the hub lacks. The rows describe the state before that. */
    readonly repair?: boolean | undefined;
}

interface InitOptions {
    /** How long a command stays valid, in milliseconds; 0 for no limit. The default is 7 days. */
    readonly maxAge?: number;
    /** The limit on the size of all stored commands. Results that need a limit get the same, if it fits. */
    readonly maxBytes?: number;
    /** The limit on the size of all stored results. */
    readonly resultsMaxBytes?: number;
    /** The copies of each stream. The default is 3 if the hub can replicate. */
    readonly replicas?: number;
    /** The subjects of a device's commands. The default is `commands.{{name()}}.>`. */
    readonly subjects?: readonly string[];
}
/** A limit of 0 means none. */
interface StreamReport {
    readonly name: string;
    readonly action: "created" | "updated" | "kept";
    readonly subjects: readonly string[];
    readonly replicas: number;
    readonly maxAge: number;
    readonly maxBytes: number;
}
interface InitReport {
    readonly streams: StreamReport[];
    /** How the settings were adapted to the hub, in sentences. */
    readonly notes: string[];
    /** What does not work or is unsafe below this hub, with the remedy. */
    readonly warnings: string[];
}

interface AddOptions {
    /** The copies of each new consumer. The default is that of the stream, or 1 above 1,000 devices. */
    readonly replicas?: number;
}
interface AddReport {
    readonly added: string[];
    /** The devices that had been added before. */
    readonly existing: string[];
    /** Those of `existing` whose consumer had other settings. */
    readonly updated: string[];
    readonly notes: string[];
}
/** Some devices could not be added. `report` names the others. */
declare class AddError extends FleetError {
    readonly report: AddReport;
    constructor(message: string, report: AddReport, cause: unknown);
}
interface ForgetReport {
    /** The commands that waited for the device. */
    readonly discarded: number;
    /** Only revoking its credentials disconnects a device. */
    readonly isConnected: boolean;
}

interface PruneOptions {
    /** Also deletes the results of requests that ended everywhere this many milliseconds ago. Their IDs become free. */
    readonly results?: number | undefined;
    /**
     * With `results`, also deletes the old answers of requests that are still open at another device.
     * By default that happens only if their stream or the account is nearly full, or the hub has no room.
     */
    readonly includeOpen?: boolean | undefined;
}
interface PruneReport {
    /** The numbers of commands that were deleted, and that no device has taken yet. */
    readonly deleted: number;
    readonly kept: number;
    /** The number of IDs whose results were deleted. */
    readonly forgotten: number;
    /** The number of deleted results whose ID is still open at another device. Their states remain. */
    readonly summarized?: number;
    /** The number of old results that were kept because their ID is still open. `includeOpen` deletes them. */
    readonly spared?: number;
    /** What could not be learned, in sentences. The commands of those devices were kept. */
    readonly gaps: string[];
}

interface ResultsOptions {
    /** Only the rows of these devices. */
    readonly devices?: readonly string[] | undefined;
    /** Resolves only when no request is `waiting` or `queued`. The wait outlasts outages of the hub. */
    readonly wait?: boolean | undefined;
    /** Ends the wait. The promise then resolves with the states so far, and the request stays in place. */
    readonly signal?: AbortSignal | undefined;
    /** Called during the wait, whenever the states may have changed. */
    readonly onProgress?: ((rows: RequestRow[]) => void) | undefined;
}

interface RequestOptions {
    /** Up to 64 letters, digits, `-` and `_`. The default is a random one. */
    readonly id?: string | undefined;
    /** Milliseconds until the request expires, at least 1,000. The default is the stream's `max_age`. */
    readonly ttl?: number | undefined;
    /** How often a device hands it to a program that ends without answering. The default is 3. */
    readonly attempts?: number | undefined;
    /** Milliseconds that a program has for its answer. The default is 10 minutes. */
    readonly answerTimeout?: number | undefined;
    /** The request is done once a subscriber has it, and `attempts` defaults to 1. */
    readonly noAnswer?: boolean | undefined;
    /** Called with the ID before anything is sent. */
    readonly onStart?: ((id: string) => void) | undefined;
}
interface SentRequest {
    readonly id: string;
    /** All devices that the names match. */
    readonly devices: string[];
    /** Those that did not have the request yet. */
    readonly sent: string[];
    /** Sentences about devices that will not report a result. */
    readonly warnings: string[];
}

/** Manages the fleet of a connection's account. Its methods reject with a `FleetError`. */
declare class FleetManager {
    constructor(nc: NatsConnection, options?: FleetManagerOptions);
    /** Creates the fleet's streams, or changes what the options name. */
    init(options?: InitOptions): Promise<InitReport>;
    /** Creates the consumers of new devices, and updates those of existing ones. */
    add(names: string | readonly string[], options?: AddOptions): Promise<AddReport>;
    /** Deletes a device's consumer, commands and status. */
    forget(name: string): Promise<ForgetReport>;
    /** Reads the devices and their problems from the hub. */
    list(): Promise<StreamFleet>;
    /** Stores a request for each device at the hub. `*` in a name stands for any characters. */
    request(devices: string | readonly string[], subject: string, payload?: string | Uint8Array, options?: RequestOptions): Promise<SentRequest>;
    /** Reads each device's state and answer. With `wait`, it resolves when all have ended. */
    results(id: string, options?: ResultsOptions): Promise<RequestRow[]>;
    /** Withdraws a request where the hub has not sent it, and resolves with all states. */
    cancel(id: string): Promise<RequestRow[]>;
    /** Finds the readings of a period that the hub lacks. With `repair`, it asks the devices for them. */
    audit(options: AuditOptions): Promise<AuditRow[]>;
    /** Deletes the commands that devices have taken. */
    prune(options?: PruneOptions): Promise<PruneReport>;
}

export { AddError, FleetError, FleetManager, credsAuthenticator, nkeyAuthenticator };
export type {
  AddOptions,
  AddReport,
  AuditGap,
  AuditOptions,
  AuditRow,
  FleetErrorCode,
  FleetManagerOptions,
  ForgetReport,
  GapCause,
  InitOptions,
  InitReport,
  Problem,
  ProblemCode,
  PruneOptions,
  PruneReport,
  RequestOptions,
  RequestRow,
  RequestState,
  ResultsOptions,
  SentRequest,
  StreamDevice,
  StreamFleet,
  StreamReport,
  UnknownCause,
  UnknownPeriod,
};
