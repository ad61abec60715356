/**
 * Routes and gateways have logins of their own, and carry the messages of all accounts. A port
 * without one would bypass the logins of the clients, so the server refuses such options.
 */
import { type Admission, checksCertificates } from "../../auth/index.ts";
import { problemAt } from "../../config/config-error.ts";
import { frondSettings, OPEN_PORTS, PEER_BLOCKS } from "../../config/frond-settings.ts";
import {
  ConfigError,
  type LoadedOptions,
  type Options,
  refuseIdleProtections,
} from "../../config/index.ts";
import { isLocal, joinHostPort } from "../../transports/address-format.ts";
import { admissionTable } from "./auth-options.ts";

export type PeerBlock = (typeof PEER_BLOCKS)[number];
type PeerListener = NonNullable<Options[PeerBlock]>;

interface OpenPort {
  readonly block: PeerBlock;
  readonly problem: string;
  readonly why: string;
  readonly fix: string;
}

/** What keeps a stranger out. TLS alone does not, because it accepts the certificates of all public authorities. */
export function peerDemand({ authorization, tls }: PeerListener): "certificate" | "login" | null {
  const restricts =
    tls !== null &&
    (tls.caFile !== null ||
      tls.pinnedCerts.length > 0 ||
      tls.verifyAndMap ||
      tls.verifyCertAndCheckKnownUrls);
  return restricts ? "certificate" : authorization?.user ? "login" : null;
}

/** A login of the system account counts too, because a peer reaches that account. */
function clientsNeedLogin(options: Options, hasHook: boolean): boolean {
  const table = admissionTable(options, hasHook);
  const { leafnodes, mqtt } = options;
  const rows: Admission[] = [
    ...table.atPort("clients"),
    // A program can attach WebSocket clients to its own HTTP server, without a port.
    ...table.atPort("websocket"),
    ...(leafnodes.port === 0 ? [] : table.atPort("leafnodes")),
    ...(mqtt?.port ? table.atPort("mqtt") : []),
    ...(mqtt?.listeners ?? []).map((_, i) => table.of("MQTT", false, i + 1)),
  ];
  return rows.some(({ isRequired, tls }) => isRequired || checksCertificates(tls));
}

/** The ports on the network that bypass the logins of the clients, and are not declared open. */
export function openPeerPorts(options: Options, hasHook: boolean): OpenPort[] {
  const open = PEER_BLOCKS.flatMap((block) => {
    const listener = options[block];
    const isOpen = listener?.port && !isLocal(listener.host) && peerDemand(listener) === null;
    return isOpen ? { block, listener } : [];
  });
  if (open.length === 0 || !clientsNeedLogin(options, hasHook)) return [];
  const { openPorts } = frondSettings(options);
  const declaration = `"${OPEN_PORTS}": "${open.map(({ block }) => block).join(" ")}"`;
  return open
    .filter(({ block }) => !openPorts.includes(block))
    .map(({ block, listener: { host, port, tls } }) => ({
      block,
      problem: `the ${block === "cluster" ? "route" : block} port ${joinHostPort(host || "0.0.0.0", port)} is open: it has no login, although clients need one`,
      why: `any server${tls === null ? "" : " with a publicly trusted certificate"} can join, and then read and publish in every account`,
      fix: `add ${block} { authorization { user, password } }, or ${block} { tls } with the ca_file of your own authority. If only your servers can reach the port, add server_metadata { ${declaration} }`,
    }));
}

/** Throws a `ConfigError` if a protection would have no effect, or if a route or gateway could bypass it. */
export function refuseUnprotected({ options, origin }: LoadedOptions, hasHook = false): void {
  refuseIdleProtections(origin.places, hasHook);
  const problems = openPeerPorts(options, hasHook).map(({ block, problem, why, fix }) =>
    problemAt(origin.places.node(block), `${problem}, so ${why}; ${fix}`),
  );
  if (problems.length > 0) throw new ConfigError(problems);
}
