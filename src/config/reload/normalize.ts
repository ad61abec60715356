/**
 * Normalizes options before a reload compares them. An empty block or an explicit default is not a
 * change, and a port of -1 keeps the port that was bound.
 */
import { GLOBAL_ACCOUNT } from "../tables/authorization.ts";
import type { LeafAuthorizationOptions, Options, SimpleAuthorizationOptions } from "../options.ts";
import { same } from "./block.ts";

/** Replaces each port of -1 with the port that the running server is bound to. */
export function keepPorts(options: Options, old: Options): Options {
  const { cluster, gateway, leafnodes, websocket, mqtt } = options;
  return {
    ...options,
    port: kept(options.port, old.port),
    httpPort: kept(options.httpPort, old.httpPort),
    cluster: cluster && { ...cluster, port: kept(cluster.port, old.cluster?.port) },
    gateway: gateway && { ...gateway, port: kept(gateway.port, old.gateway?.port) },
    leafnodes: { ...leafnodes, port: kept(leafnodes.port, old.leafnodes.port) },
    mqtt: mqtt && { ...mqtt, port: kept(mqtt.port, old.mqtt?.port) },
    websocket: websocket && { ...websocket, port: kept(websocket.port, old.websocket?.port) },
  };
}

const kept = (port: number, old = 0): number => (port === -1 && old !== 0 ? old : port);

/** Normalizes options, so that configurations with the same effect compare equal. */
export function effective(options: Options): Options {
  const { leafnodes, websocket, mqtt } = options;
  return {
    ...options,
    leafnodes: { ...leafnodes, authorization: unlessEmpty(leafnodes.authorization) },
    mqtt:
      mqtt === null || mqtt.port === 0
        ? null
        : { ...mqtt, authorization: unlessEmpty(mqtt.authorization) },
    websocket:
      websocket === null || websocket.port === 0
        ? null
        : { ...websocket, authorization: unlessEmpty(websocket.authorization) },
  };
}

function unlessEmpty<T extends LeafAuthorizationOptions | SimpleAuthorizationOptions>(
  block: T | null,
): T | null {
  const isSet = Object.entries(block ?? {}).some(
    ([name, value]) =>
      !(value === null || value === "" || value === false || same(value, [])) &&
      !(name === "account" && value === GLOBAL_ACCOUNT),
  );
  return isSet ? block : null;
}
