import { Server } from './frond.js';

type LogLevel = "fatal" | "error" | "warn" | "notice" | "debug" | "trace";

interface Initialised {
    readonly dir: string;
    readonly accountServerUrl: string;
    readonly operatorKey: string;
}

interface InitServiceOptions {
    /** Name of the operator; "Frond" by default. */
    readonly name?: string;
    /** The address on which the hub and the account service listen; 127.0.0.1 by default. */
    readonly host?: string;
    /** The ports. The default, -1, picks a free port and writes it into the configuration. */
    readonly nats?: number;
    readonly leafnodes?: number;
    readonly http?: number;
    /** The URL at which users reach the account service, if it differs from the listen address. */
    readonly publicUrl?: string;
    readonly tls?: {
        readonly cert: string;
        readonly key: string;
    };
    /** The algorithm of its keys; Ed25519 by default. Only an ML-DSA service takes ML-DSA accounts. */
    readonly algorithm?: "ed25519" | "ML-DSA-44" | "ML-DSA-65" | "ML-DSA-87";
}
/** Creates the folder of a new service, as `frond service init` does. */
declare function initService(dir: string, options?: InitServiceOptions): Promise<Initialised>;
interface StartServiceOptions {
    /** Receives the log lines. Without it nothing is logged. */
    readonly log?: (level: LogLevel, text: string) => void;
}
/** A hub and its account service in this program. */
declare class Service {
    #private;
    readonly hub: Server;
    /** The URL to pass to `nsc add operator -u`. */
    readonly operatorUrl: string;
    private constructor();
    stop(): Promise<void>;
    [Symbol.asyncDispose](): Promise<void>;
}
/** Starts the service in a folder. Rejects with a `StartError` or a `ConfigError`. */
declare function startService(dir: string, { log }?: StartServiceOptions): Promise<Service>;

export { Service, initService, startService };
export type {
  InitServiceOptions,
  StartServiceOptions,
};
