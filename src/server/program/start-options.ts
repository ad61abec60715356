/**
 * Validates the input of `startServer`, `reload` and `update`, and converts it into server options.
 */
import {
  applyChanges,
  applyMqttSwitch,
  ConfigError,
  lacksMqttStore,
  loadConfig,
  optionsFromObject,
  validateOptions,
  type ConfigHost,
  type LoadedOptions,
  type Options,
  type OptionsInput,
  type PlainOptions,
} from "../../config/index.ts";
import type { LogSink } from "../../runtime/program/log.ts";
import type { DefaultStore } from "../jetstream/slot.ts";
import type { Authenticate } from "./authenticate.ts";
import { StartError } from "../../runtime/start-error.ts";

/**
 * The `mqtt` block, or a boolean. Booleans match through `valueOf`, and not as a union, so that
 * `options.mqtt?.port` and `{ ...options.mqtt }` compile.
 */
type MqttSwitch = NonNullable<OptionsInput["mqtt"]> & { valueOf?(): boolean | object };

export interface StartOptions extends Omit<OptionsInput, "port" | "mqtt"> {
  /** The client port. By default a free port is chosen; `null` opens none. */
  readonly port?: number | null | undefined;
  /** The listener for MQTT clients. `true` picks a free port, or 1883 with a `configFile`. */
  readonly mqtt?: MqttSwitch | null | undefined;
  /** Read this configuration file first; the other options override it. */
  readonly configFile?: string | undefined;
  /**
   * Lets JetStream and MQTT run without a `storeDir`. All streams are then in memory, including those
   * with `storage: "file"`, and are lost when the server stops.
   */
  readonly streamsInMemory?: boolean | undefined;
  /**
   * Decides logins of clients and leaf nodes that match no configured user. Return an identity to
   * accept the connection. Returning nothing, or throwing, rejects it.
   */
  readonly authenticate?: Authenticate | undefined;
  /**
   * Receives the log lines. Without it, only likely mistakes in the options are reported, as process
   * warnings.
   */
  readonly log?: LogSink | undefined;
}

/** Every member of a block may be left out, or be `null`. Lists and functions are given whole. */
export type Changes<T> = T extends readonly unknown[] | ((...args: never[]) => unknown)
  ? T
  : T extends object
    ? { readonly [K in keyof T]?: Changes<T[K]> | null | undefined }
    : T;

/** What `server.update` takes. */
export type OptionChanges = Changes<OptionsInput> &
  Pick<StartOptions, "authenticate" | "log" | "streamsInMemory">;

export interface CheckedStart {
  readonly loaded: LoadedOptions;
  readonly log: LogSink | null;
  readonly authenticate: Authenticate | null;
  /** False if no client port is to be opened. */
  readonly takesClients: boolean;
  /** "none" if the input neither asks for memory nor has a `configFile`. */
  readonly store: DefaultStore;
}

/** Runs all checks that need no open port. Throws a `ConfigError` or a `StartError`. */
export function checkStart(input: StartOptions, host: ConfigHost): CheckedStart {
  // Let the option parser throw its own error for a value that is not an object.
  if (typeof input !== "object" || input === null || Array.isArray(input)) {
    optionsFromObject(input as OptionsInput);
  }
  const { configFile, log, authenticate, streamsInMemory, port, ...rest } = input;
  expectType("configFile", configFile, "string");
  expectType("log", log, "function");
  expectType("authenticate", authenticate, "function");
  expectType("streamsInMemory", streamsInMemory, "boolean");
  const options = port === null ? rest : { ...rest, port };
  const file = configFile === undefined ? null : loadConfig(host, configFile);
  const loaded =
    file === null
      ? locally(optionsFromObject({ ...options, mqtt: mqttBlock(rest.mqtt, { port: -1 }) }, host))
      : applyMqttSwitch(file, options as PlainOptions, host);
  const faults = validateOptions(loaded.options);
  if (faults.length > 0) throw new StartError("BAD_OPTIONS", faults.join("\n"));
  return {
    loaded,
    log: log ?? null,
    authenticate: authenticate ?? null,
    takesClients: port !== null,
    store: streamsInMemory === true ? "memory" : file === null ? "none" : commandStore(file, input),
  };
}

/** The folder that `frond-server` would use with this file, and with `--mqtt` for `mqtt: true`. */
function commandStore(file: LoadedOptions, { mqtt, jetstream }: StartOptions): DefaultStore {
  const isImplied = mqtt === true && jetstream === undefined && lacksMqttStore(file);
  return isImplied ? "broker's folder" : "state directory";
}

/** The same checks for changes to the options of a running server. */
export function checkUpdate(
  current: LoadedOptions,
  changes: OptionChanges | StartOptions,
  host: ConfigHost,
): CheckedStart {
  if (typeof changes !== "object" || changes === null || Array.isArray(changes)) {
    optionsFromObject(changes as OptionsInput);
  }
  const { log, authenticate, streamsInMemory, ...rest } = changes;
  if (Reflect.get(rest, "configFile") !== undefined) {
    throw new StartError("BAD_OPTIONS", "update reads no configFile: use reload({ configFile })");
  }
  expectType("log", log, "function");
  expectType("authenticate", authenticate, "function");
  expectType("streamsInMemory", streamsInMemory, "boolean");
  // `true` keeps a listener that is already on.
  const isOn = (current.options.mqtt?.port ?? 0) !== 0;
  const mqtt = mqttBlock(rest.mqtt, isOn ? undefined : { port: -1 });
  const changed = applyChanges(current, { ...rest, mqtt } as PlainOptions, host);
  const { options, ...about } = current.origin.file === null ? locally(changed) : changed;
  const faults = validateOptions(options);
  if (faults.length > 0) throw new StartError("BAD_OPTIONS", faults.join("\n"));
  // Keep the same array if the remotes are unchanged, so that the reload leaves them alone.
  const tree = changed.origin.places.node("leafnodes", "remotes");
  const isKept = tree === current.origin.places.node("leafnodes", "remotes");
  const { remotes } = (isKept ? current.options : options).leafnodes;
  return {
    loaded: { ...about, options: { ...options, leafnodes: { ...options.leafnodes, remotes } } },
    log: log ?? null,
    authenticate: authenticate ?? null,
    takesClients: true,
    store: streamsInMemory === true ? "memory" : "none",
  };
}

function mqttBlock<Block>(given: Block, whenTrue: Block): Block | null {
  if (typeof given !== "boolean") return given;
  return given ? whenTrue : null;
}

function expectType(path: string, value: unknown, type: "string" | "function" | "boolean"): void {
  if (value === undefined || typeof value === type) return;
  const message = `expected a ${type}, got ${value === null ? "null" : `a ${typeof value}`}`;
  throw new ConfigError([{ file: "", line: 0, column: 0, path, message }]);
}

const LOOPBACK = "127.0.0.1";

/** Applies the defaults of an embedded server: the loopback address and a free client port. */
function locally(loaded: LoadedOptions): LoadedOptions {
  const { explicit } = loaded.origin;
  const { port, leafnodes, websocket, cluster, gateway, mqtt, jetstream } = loaded.options;
  // MQTT needs a JetStream. Unless one is named, it gets its own.
  const needsStore = mqtt !== null && mqtt.port !== 0 && lacksMqttStore(loaded);
  const hostOf = (path: string, host: string): string => (explicit.has(path) ? host : LOOPBACK);
  const options: Options = {
    ...loaded.options,
    host: hostOf("host", loaded.options.host),
    port: explicit.has("port") ? port : -1,
    leafnodes: { ...leafnodes, host: hostOf("leafnodes.host", leafnodes.host) },
    cluster: cluster && { ...cluster, host: hostOf("cluster.host", cluster.host) },
    gateway: gateway && { ...gateway, host: hostOf("gateway.host", gateway.host) },
    mqtt: mqtt && { ...mqtt, host: hostOf("mqtt.host", mqtt.host) },
    jetstream: needsStore ? { ...jetstream, enabled: true } : jetstream,
    websocket: websocket && { ...websocket, host: hostOf("websocket.host", websocket.host) },
  };
  return { ...loaded, options };
}
