/** What the flags of `frond fleet create` say about a fleet, checked and merged with the earlier ones. */
import { isIP } from "node:net";
import { domainToASCII } from "node:url";
import { isValidSubject, printable, utf8ToLatin1 } from "../../core/index.ts";
import { joinHostPort } from "../../transports/address-format.ts";
import { SetupError } from "./errors.ts";
import { flagOf, PORT_NAMES, PORTS, type Ports } from "./ports.ts";

export interface CreateFlags extends Partial<Ports> {
  readonly hub?: readonly string[];
  readonly front?: readonly string[];
  readonly frontsOnly?: boolean;
  readonly alias?: readonly string[];
  readonly subjects?: readonly string[];
  readonly authority?: number;
  readonly update?: boolean;
  readonly force?: boolean;
}

export interface Hub {
  readonly host: string;
  /** Counts from 1. It is part of the server's name, which a cluster's member must keep when it moves. */
  readonly member: number;
  readonly isFront?: true;
}

export interface Plan {
  /** Also the name of the operator, the account and the context. */
  readonly name: string;
  readonly hubs: readonly Hub[];
  readonly formerHubs: readonly Hub[];
  /** Frond members of the cluster, which have no streams and take the devices' links. */
  readonly fronts?: readonly Hub[];
  /** Their numbers go to no other host, because a removed front may still run. */
  readonly formerFronts?: readonly Hub[];
  /** The members still have their port for devices, because some may know no front yet. */
  readonly membersTakeLinks?: true | undefined;
  /** Every name that the hub has had, because a sleeping device may still dial it. */
  readonly certificateNames: readonly string[];
  readonly ports: Ports;
  readonly subjects: readonly string[];
  /** The number of the current certificate authority. */
  readonly authority: number;
}

export const isCluster = ({ hubs }: Plan): boolean => hubs.length > 1;

export const hubName = ({ name }: Plan, { member, isFront }: Hub): string =>
  `${name}-${isFront ? "front" : "hub"}-${member}`;

export const machinesOf = ({ hubs, fronts = [] }: Plan): Hub[] => [...hubs, ...fronts];

/** The machines that have a port for devices. */
export const linkMachinesOf = (plan: Plan): readonly Hub[] =>
  plan.membersTakeLinks ? machinesOf(plan) : (plan.fronts ?? plan.hubs);

export const clusterName = ({ name }: Plan): string => `${name}-hub`;

export const hubUrls = ({ hubs }: Pick<Plan, "hubs">, port: number): string[] =>
  hubs.map(({ host }) => `tls://${joinHostPort(host, port)}`);

export const deviceUrls = ({ hubs, fronts = hubs, ports }: Plan): string[] =>
  hubUrls({ hubs: fronts }, ports.leafPort);

export function planOf(name: string, flags: CreateFlags, before?: Plan): Plan {
  if (
    !/^[\p{L}\d][\p{L}\d_.-]{0,63}$/u.test(name) ||
    name.includes("..") ||
    /^system$|\.json$/i.test(name)
  )
    throw new SetupError(
      `"${printable(name)}" cannot name a fleet: choose another folder name, of up to 64 letters, digits, - and _`,
    );
  const hubs = flags.hub === undefined ? before?.hubs : hubsOf(hostsOf("--hub", flags.hub), before);
  if (hubs === undefined)
    throw new SetupError(
      "a new fleet needs --hub HOST: the name or IP address at which devices reach the hub",
    );
  const ofFronts = frontsOf(hubs, flags, before);
  const hosts = [...hubs, ...(ofFronts.fronts ?? [])].map(({ host }) => host);
  const aliases = hostsOf("--alias", flags.alias ?? []);
  const current = before?.authority ?? 1;
  const { authority = current } = flags;
  if (authority !== current && (before === undefined || authority !== current + 1))
    throw new SetupError(
      `--authority: the fleet's authority is ${current}, and only ${current + 1} can follow it`,
    );
  return {
    name,
    hubs,
    ...ofFronts,
    formerHubs: [...(before?.formerHubs ?? []), ...(before?.hubs ?? [])].filter(
      ({ host }) => !hosts.includes(host),
    ),
    certificateNames: [...new Set([...hosts, ...(before?.certificateNames ?? []), ...aliases])],
    ports: portsOf(flags, before?.ports, hubs.length > 1),
    subjects: flags.subjects?.map(checkSubject) ?? before?.subjects ?? [">"],
    authority,
  };
}

/** A host that has ever been a front keeps its number, and a new one takes the next. */
function frontsOf(
  hubs: readonly Hub[],
  flags: CreateFlags,
  before?: Plan,
): Pick<Plan, "fronts" | "formerFronts"> {
  const hosts = flags.front
    ? hostsOf("--front", flags.front)
    : before?.fronts?.map(({ host }) => host);
  if (hosts === undefined) {
    if (flags.frontsOnly === true)
      throw new SetupError("--fronts-only needs a fleet with fronts: add them with --front first");
    return {};
  }
  if (hubs.length === 1)
    throw new SetupError(
      before?.fronts
        ? "a fleet with fronts cannot change to one hub: name at least three machines with --hub"
        : "fronts store nothing, so --front needs a cluster: name at least three machines with --hub. One hub's streams do not survive the change to a cluster",
    );
  const twice = hosts.find((host, i) => hosts.indexOf(host) !== i);
  if (twice !== undefined) throw new SetupError(`--front names ${twice} twice`);
  const both = hubs.find(({ host }) => hosts.includes(host));
  if (both !== undefined)
    throw new SetupError(
      `${both.host} cannot be both a member and a front, which use the same ports`,
    );
  const all = [...(before?.fronts ?? []), ...(before?.formerFronts ?? [])];
  for (const host of hosts)
    if (!all.some((front) => front.host === host))
      all.push({
        host,
        member: Math.max(0, ...all.map(({ member }) => member)) + 1,
        isFront: true,
      });
  all.sort((a, b) => a.member - b.member);
  return {
    fronts: all.filter(({ host }) => hosts.includes(host)),
    formerFronts: all.filter(({ host }) => !hosts.includes(host)),
  };
}

/** A known host keeps its member, and new hosts take the remaining members in order. */
function hubsOf(hosts: readonly string[], before?: Plan): Hub[] {
  const twice = hosts.find((host, i) => hosts.indexOf(host) !== i);
  if (twice !== undefined) throw new SetupError(`--hub names ${twice} twice`);
  if (hosts.length === 2)
    throw new SetupError(
      "a cluster of two stops when either member fails: give one --hub or three. For a second name of one hub, use --alias",
    );
  const kept = before?.hubs.filter(({ host }) => hosts.includes(host)) ?? [];
  const free = hosts.map((_, i) => i + 1).filter((n) => !kept.some(({ member }) => member === n));
  return hosts
    .map(
      (host) => kept.find((hub) => hub.host === host) ?? { host, member: free.shift() as number },
    )
    .sort((a, b) => a.member - b.member);
}

function hostsOf(flag: string, values: readonly string[]): string[] {
  return values
    .flatMap((value) => value.split(","))
    .map((value) => {
      const text = value
        .trim()
        .replace(/^\[(.*)\]$/, "$1")
        .replace(/\.$/, "");
      const host = canonicalHost(text);
      if (host !== null) return host;
      const advice = /[:/]./.test(text)
        ? ". Omit a scheme, and set ports with --port and --leaf-port"
        : "";
      throw new SetupError(
        `${flag}: "${printable(value)}" is not a host name or IP address that a device can dial${advice}`,
      );
    });
}

function canonicalHost(text: string): string | null {
  if (/^[0.:]*$|[%/\\?#\s]/.test(text)) return null;
  if (isIP(text) !== 0)
    return isIP(text) === 4 ? text : new URL(`tls://[${text}]`).hostname.slice(1, -1);
  // This also turns a mistyped address such as 10.1.2 into a valid one.
  const name = domainToASCII(text);
  const isValid =
    name.length < 240 && name.split(".").every((label) => /^\w[\w-]{0,62}$/.test(label));
  return isValid && isIP(name) === 0 ? name : null;
}

function portsOf(flags: CreateFlags, before: Ports | undefined, hasRoutes: boolean): Ports {
  const taken = new Map<string, keyof Ports>();
  const entries = PORT_NAMES.map((name) => {
    const port = flags[name] ?? before?.[name] ?? PORTS[name][0];
    if (port < 1 || port > 65_535) throw new SetupError(`${flagOf(name)} must be from 1 to 65535`);
    if (name === "clusterPort" && !hasRoutes) return [name, port];
    const socket = `${name.startsWith("device") ? "device" : "hub"}:${port}`;
    const other = taken.get(socket);
    if (other !== undefined)
      throw new SetupError(`${flagOf(other)} and ${flagOf(name)} are both ${port}`);
    taken.set(socket, name);
    return [name, port];
  });
  return Object.fromEntries(entries) as Ports;
}

function checkSubject(subject: string): string {
  if (isValidSubject(utf8ToLatin1(subject)) && !/[\s\p{Cc},#+]|(?<![./])\/(?![./])/u.test(subject))
    return subject;
  throw new SetupError(
    `--subjects: "${printable(subject)}" is not a subject. Write the MQTT topic tank/# as 'tank.>', and separate subjects with spaces`,
  );
}
