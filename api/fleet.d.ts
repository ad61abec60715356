import { NatsConnection } from '@nats-io/transport-node';

/** Dates are RFC 3339, and durations are in seconds. A member is absent if it is not known. */
interface StreamDevice {
    readonly name: string;
    readonly state: "online" | "offline" | "unknown";
    readonly last_seen?: string | undefined;
    /** The commands that wait at the hub. */
    readonly waiting?: number | undefined;
    /** What is wrong with its consumer or its status. */
    readonly fault?: string | undefined;
    /** When the hub stored the status, which the remaining members come from. */
    readonly status_time?: string | undefined;
    readonly version?: string | undefined;
    readonly uptime?: number | undefined;
    /** The commands that wait on the device for a subscriber. */
    readonly queued?: number | undefined;
    readonly backlog?: Backlog | undefined;
    readonly discarded?: number | undefined;
    readonly discards?: Readonly<Record<string, number>> | undefined;
    readonly problem?: string | undefined;
    readonly last_error?: string | undefined;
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
    /** The devices are told another `max_age` than the stream has. */
    readonly isMaxAgeStale: boolean;
}

type FleetErrorCode = "BAD_ARGUMENT" | "NO_FLEET" | "NO_DEVICE" | "NO_JETSTREAM" | "DENIED" | "UNAVAILABLE" | "REFUSED";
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

interface InitOptions {
    /** How long a command stays valid, in milliseconds; 0 for no limit. The default is 7 days. */
    readonly maxAge?: number;
    /** The limit on the size of all stored commands. */
    readonly maxBytes?: number;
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
}

export { AddError, FleetError, FleetManager };
export type {
  AddOptions,
  AddReport,
  FleetErrorCode,
  FleetManagerOptions,
  ForgetReport,
  InitOptions,
  InitReport,
  StreamDevice,
  StreamFleet,
  StreamReport,
};
