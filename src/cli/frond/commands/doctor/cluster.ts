/**
 * The doctor's checks across the files of a cluster: settings that keep members from connecting or
 * that lose messages between them.
 */
import { type ClusterOptions, isBcryptHash, type PlaceStep } from "../../../../config/index.ts";
import { joinHostPort } from "../../../../transports/address-format.ts";
import type { Examination } from "./finding.ts";
import { matchesHash } from "./leaf-login.ts";

interface Member {
  readonly exam: Examination;
  readonly cluster: ClusterOptions;
}

/** Whether two files appear to configure members of the same cluster. */
export function areMembers(a: Examination, b: Examination): boolean {
  const [one, two] = [memberOf(a), memberOf(b)];
  if (one === null || two === null) return false;
  const names = [one.cluster.name, two.cluster.name];
  return names.includes(null) || names[0] === names[1] || leadsTo(one, two) || leadsTo(two, one);
}

export function checkCluster(exams: readonly Examination[]): void {
  const members = exams.map(memberOf).filter((one) => one !== null);
  const [first, ...others] = members;
  if (first === undefined || others.length === 0) return;
  for (const [i, member] of members.entries()) {
    for (const other of members.slice(0, i)) checkNames(other, member);
  }
  for (const other of others) {
    checkLogin(first, other);
    checkSharing(first, other);
  }
  checkReach(members);
}

function memberOf(exam: Examination): Member | null {
  const { cluster } = exam.loaded.options;
  return cluster === null || cluster.port === 0 ? null : { exam, cluster };
}

/**
 * Whether a route of `from` points to `to`. Host names cannot be matched reliably, so the port
 * decides unless both members use the same one.
 */
function leadsTo(from: Member, to: Member): boolean {
  const { host, port, advertise } = to.cluster;
  const { serverName } = to.exam.loaded.options;
  return from.cluster.routes.some((url) => {
    if (advertise === joinHostPort(url.host, url.port)) return true;
    if (url.port !== port) return false;
    const isOwn = url.port === from.cluster.port;
    const label = url.host.split(".")[0];
    return !isOwn || [host, advertise, serverName].includes(url.host) || label === serverName;
  });
}

const CLUSTER = (member: string): readonly PlaceStep[] => ["cluster", member];

function checkNames(a: Member, b: Member): void {
  const [one, two] = [a.cluster.name, b.cluster.name];
  if (one !== null && two !== null && one !== two) {
    b.exam.add("error", CLUSTER("name"), [
      `the cluster is called ${JSON.stringify(two)} here and ${JSON.stringify(one)} in ${a.exam.file}`,
      "routes between clusters with different names are refused",
      "give all members the same cluster name",
    ]);
  }
  const name = b.exam.loaded.options.serverName;
  if (name !== null && name === a.exam.loaded.options.serverName) {
    b.exam.add(
      "error",
      ["serverName"],
      [
        `${a.exam.file} has the same server_name ${JSON.stringify(name)}`,
        "server names must be unique in a cluster, so the second server cannot join (Duplicate Server Name)",
        "give each member a name of its own",
      ],
    );
  }
}

/** Checks that both members agree on TLS and on the route credentials. */
function checkLogin(a: Member, b: Member): void {
  if ((a.cluster.tls === null) !== (b.cluster.tls === null)) {
    const [has, lacks] = a.cluster.tls === null ? [b, a] : [a, b];
    b.exam.add("error", CLUSTER("tls"), [
      `${has.exam.file} has cluster { tls }, ${lacks.exam.file} does not`,
      "a route starts with the TLS handshake, so the two cannot connect",
      "configure tls on all members",
    ]);
  }
  const [one, two] = [a, b].map(({ cluster }) => cluster.authorization);
  for (const [from, to] of [
    [a, b],
    [b, a],
  ] as const) {
    const user = to.cluster.authorization?.user ?? "";
    if (user === "" || !leadsTo(from, to)) continue;
    const named = from.cluster.routes.filter((url) => url.user === user);
    if (named.some(({ password }) => acceptsPassword(to, password ?? ""))) continue;
    from.exam.add("error", CLUSTER("routes"), [
      named.length === 0
        ? `no route here names the user ${JSON.stringify(user)} that ${to.exam.file} asks for`
        : `${to.exam.file} does not accept the user ${JSON.stringify(user)} with this password`,
      "the route is refused with Authorization Violation",
      "write the URL as nats-route://user:password@host:port",
    ]);
  }
  if ((one?.user ?? "") === (two?.user ?? "") && (one?.password ?? "") === (two?.password ?? "")) {
    return;
  }
  b.exam.add("warning", CLUSTER("authorization"), [
    `the route credentials differ from those in ${a.exam.file}`,
    "a member dials discovered members with its own user and password",
    "use the same cluster { authorization } on all members",
  ]);
}

function acceptsPassword({ cluster }: Member, given: string): boolean {
  const { authorization, previousPassword } = cluster;
  const known = [authorization?.password ?? "", ...(previousPassword ? [previousPassword] : [])];
  return known.some((one) => (isBcryptHash(one) ? matchesHash(given, one) : one === given));
}

/** Checks that both members have the same accounts, dedicated routes and leaf remotes. */
function checkSharing(a: Member, b: Member): void {
  const [one, two] = [a.exam.loaded.options, b.exam.loaded.options];
  const names = (options: typeof one): string[] => (options.accounts ?? []).map(({ name }) => name);
  const missing = differing(names(one), names(two));
  if (missing.length > 0 && one.operator.length + two.operator.length === 0) {
    b.exam.add(
      "warning",
      ["accounts"],
      [
        `only one of this file and ${a.exam.file} has: ${missing.join(", ")}`,
        "a member drops the messages of an account that it does not have",
        "use the same accounts on all members; an include file helps",
      ],
    );
  }
  const pinned = differing(a.cluster.accounts, b.cluster.accounts);
  if (pinned.length > 0) {
    b.exam.add("warning", CLUSTER("accounts"), [
      `only one of this file and ${a.exam.file} has a dedicated route for: ${pinned.join(", ")}`,
      "with nats-server messages of that account then flow one way only",
      "list the same accounts on all members",
    ]);
  }
  if (one.leafnodes.remotes.length > 0 !== two.leafnodes.remotes.length > 0) {
    const [has, lacks] = one.leafnodes.remotes.length > 0 ? [a, b] : [b, a];
    lacks.exam.add(
      "warning",
      ["leafnodes"],
      [
        `${has.exam.file} joins a hub as a leaf, and this member does not`,
        "messages from a hub are not forwarded over routes, so clients of this member miss them",
        "give every member of a cluster the same leafnodes { remotes }",
      ],
    );
  }
}

const differing = (a: readonly string[], b: readonly string[]): string[] => [
  ...a.filter((name) => !b.includes(name)),
  ...b.filter((name) => !a.includes(name)),
];

/** Checks that the configured routes connect all members. Gossip then completes the mesh. */
function checkReach(members: readonly Member[]): void {
  const [first] = members;
  const reached = new Set(first === undefined ? [] : [first]);
  for (const member of reached) {
    for (const other of members) {
      if (leadsTo(member, other) || leadsTo(other, member)) reached.add(other);
    }
  }
  for (const member of members) {
    if (reached.has(member)) continue;
    member.exam.add("error", CLUSTER("routes"), [
      `no route connects this server with ${first?.exam.file ?? ""}`,
      "members discover each other only through members they are connected to",
      "list one or two members under routes, the same ones everywhere",
    ]);
  }
}
