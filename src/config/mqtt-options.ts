/** The defaults of the `mqtt` block, and the switch that `--mqtt` and `mqtt: true` stand for. */
import type { ConfigHost } from "./config-host.ts";
import { applyChanges, applyOverrides, type LoadedOptions, type PlainOptions } from "./load.ts";
import type { MqttOptions, TlsOptions } from "./options.ts";

const MQTT_PORT = 1883;
/** A microcontroller can compute for several seconds inside a handshake. */
const TLS_TIMEOUT = 10_000;

/** The time for a TLS handshake on the MQTT port. */
export const mqttTlsTimeout = (tls: TlsOptions | null): number => tls?.timeout ?? TLS_TIMEOUT;

/** Replaces the zeros that stand for defaults. `/varz` and reload logs show the values as given. */
export function withMqttDefaults(options: MqttOptions): MqttOptions & { maxQos2Pending: number } {
  return {
    ...options,
    ackWait: options.ackWait || 30_000,
    maxAckPending: options.maxAckPending || 1024,
    // Mosquitto takes 20 by default, and drops further messages.
    maxQos2Pending: options.maxAckPending || 20,
    jsApiTimeout: options.jsApiTimeout || 5000,
    streamReplicas: Math.max(1, options.streamReplicas),
    consumerInactiveThreshold: Math.max(0, options.consumerInactiveThreshold),
  };
}

/**
 * Whether MQTT would need a JetStream that the options do not mention. A server with routes or
 * gateways cannot have one, and uses that of another server.
 */
export function lacksMqttStore({ options, origin }: LoadedOptions): boolean {
  return (
    (options.cluster?.port ?? 0) === 0 &&
    (options.gateway?.port ?? 0) === 0 &&
    (options.mqtt?.jsDomain ?? "") === "" &&
    Object.keys(options.defaultJsDomain).length === 0 &&
    !origin.explicit.has("jetstream")
  );
}

/**
 * Like `applyOverrides`, but `mqtt` may be a boolean. `true` keeps the loaded `mqtt` block and adds
 * what is missing: the standard port on the clients' interface, and a JetStream.
 */
export function applyMqttSwitch(
  loaded: LoadedOptions,
  overrides: PlainOptions,
  host: ConfigHost,
): LoadedOptions {
  const { mqtt, ...others } = overrides;
  if (typeof mqtt !== "boolean") return applyOverrides(loaded, overrides, host);
  if (!mqtt) return applyOverrides(loaded, { ...others, mqtt: null }, host);
  const given = applyOverrides(loaded, others, host);
  const { options, origin } = given;
  const listener = {
    port: MQTT_PORT,
    host: origin.explicit.has("mqtt.host") ? undefined : options.host,
  };
  const changes = {
    mqtt: (options.mqtt?.port ?? 0) === 0 ? listener : undefined,
    jetstream: lacksMqttStore(given) || undefined,
  };
  return applyOverrides(applyChanges(loaded, changes, host), others, host);
}
