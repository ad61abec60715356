/** Finds the ports that admit the network without a login, while the MQTT ports suggest that it needs one. */
import type { Admission, AdmissionTable } from "../../auth/index.ts";
import type { Options } from "../../config/index.ts";
import { isLocal, joinHostPort } from "../../transports/address-format.ts";
import type { Endpoint, ListenerName } from "./listener-kinds.ts";

export interface PortAccess extends Endpoint {
  readonly name: ListenerName;
  /** Whether the port refuses a stranger, or leaves the decision to a hook or an auth callout. */
  readonly needsLogin: boolean;
  /** How anybody gets in, such as `as the user "local"`. Null if that is not known to be possible. */
  readonly opening: string | null;
}

/** The title of each kind of port, and the block with its `listen`. */
const KINDS: Readonly<Partial<Record<ListenerName, readonly [title: string, block: string]>>> = {
  clients: ["client", ""],
  leaves: ["leaf node", "leafnodes"],
  websocket: ["WebSocket", "websocket"],
  mqtt: ["MQTT", "mqtt"],
};
const NO_LOGIN = "without a login";

/** The enabled ports for clients and leaf nodes. `peer-ports.ts` checks those of routes and gateways. */
export function portAccess(
  options: Options,
  table: AdmissionTable,
  takesClients = true,
): PortAccess[] {
  const { leafnodes, websocket, mqtt } = options;
  const ofRows = (
    name: ListenerName,
    { host, port }: Endpoint,
    rows: readonly Admission[],
  ): PortAccess => {
    const opening = rows.map((row) => openingOf(table, row)).find((one) => one !== null) ?? null;
    // What a `default_sentinel` may do is up to its JWT and its account.
    const hasSentinel = rows.some(({ stranger }) => "by" in stranger && stranger.by === "sentinel");
    return { name, host, port, opening, needsLogin: opening === null && !hasSentinel };
  };
  const others = [
    ofRows("leaves", leafnodes, table.atPort("leafnodes")),
    websocket && ofRows("websocket", websocket, table.atPort("websocket")),
    mqtt && ofRows("mqtt", mqtt, table.atPort("mqtt")),
    ...(mqtt?.listeners ?? []).map((entry, i) =>
      ofRows(`mqtt-${i + 1}`, entry, [table.of("MQTT", false, i + 1)]),
    ),
  ].flatMap((one) => (one === null || one.port === 0 ? [] : one));
  return takesClients ? [ofRows("clients", options, table.atPort("clients")), ...others] : others;
}

function openingOf(table: AdmissionTable, row: Admission): string | null {
  const { stranger } = row;
  if (stranger.gets === "account")
    return stranger.user === ""
      ? NO_LOGIN
      : `${NO_LOGIN}, as the user ${JSON.stringify(stranger.user)}`;
  const user = table.guestByName(row);
  return user === null ? null : `by naming the user ${JSON.stringify(user)}, which has no password`;
}

/** One line for each open port on the network, if an MQTT port on the network needs a login. */
export function openPortWarnings(ports: readonly PortAccess[]): string[] {
  const onNetwork = ports.filter(({ host }) => !isLocal(host));
  const closed = onNetwork.find(({ name, needsLogin }) => needsLogin && name.startsWith("mqtt"));
  if (closed === undefined) return [];
  const addressOf = ({ host, port }: Endpoint): string => joinHostPort(host || "0.0.0.0", port);
  return onNetwork.flatMap((one) => {
    if (one.opening === null) return [];
    const [title, block] = KINDS[one.name] ?? ["MQTT", null];
    const listen = `listen: "127.0.0.1:${one.port}"`;
    const remedy =
      block === null
        ? "remove its allow_anonymous"
        : `give that port a login, or keep it on this machine with ${block === "" ? listen : `${block} { ${listen} }`}`;
    return `The MQTT port ${addressOf(closed)} needs a login, but anybody on the network can connect to the ${title} port ${addressOf(one)} ${one.opening}. Unless that is intended, ${remedy}`;
  });
}
