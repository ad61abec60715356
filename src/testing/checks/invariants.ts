/**
 * The invariants of an idle simulated system. Interest is equal at both ends of every link and
 * matches a recount from the subscriptions, no data is queued, and closed links leak nothing.
 *
 * The recount follows the rules of the leaf protocol and shares no code with the core.
 */
import { Shadow } from "../../core/sharing/stream-import.ts";
import {
  type Account,
  type Engine,
  KIND_CLIENT,
  KIND_LEAF,
  type Latin1,
  type Link,
} from "../../core/index.ts";
import type { SimServer } from "../simulator/sim-server.ts";
import type { Simulation } from "../simulator/simulation.ts";
import { GATEWAY_REPLIES } from "../../core/subject/gateway-reply.ts";
import { gatewayFaults } from "../simulator/sim-gateways.ts";

/** The announced weight by key, which is `subject` or `subject queue`. */
export type Announced = Map<string, number>;

/** Computes from an account's subscriptions the interest it must announce to a leaf link. */
export function recount(account: Account, to: Link): Announced {
  const sums: Announced = new Map();
  const clients: Announced = new Map();
  const add = (key: string, n: number): void => void sums.set(key, (sums.get(key) ?? 0) + n);
  add(account.lds, 1);
  if (account.interest.gateways !== null) add(GATEWAY_REPLIES, 1);
  // The source of a mapping counts as local interest.
  for (const { source } of account.spec?.mappings ?? []) add(source, 1);
  const target = to.leaf;
  if (target === null) return new Map();
  for (const sub of account.sublist) {
    // A spool's subscription only takes messages, and is not announced.
    if (sub.receiver?.isRelay === true) continue;
    const key = sub.queue === "" ? sub.subject : `${sub.subject} ${sub.queue}`;
    // The shadow that a stream import creates counts like the subscription it stands for.
    const isShadow = sub.receiver instanceof Shadow;
    const owner = sub.receiver instanceof Shadow ? sub.receiver.target.link : sub.link;
    if (owner.kind.carriesManyAccounts) {
      // Interest from routes goes only to links on which this server is the hub.
      const isForwarded =
        sub.origin === "" || (!target.isolated && sub.origin !== target.remoteCluster);
      if (!target.isSpoke && isForwarded) add(key, sub.weight);
      continue;
    }
    const from = owner.leaf;
    if (owner.kind !== KIND_LEAF || from === null) {
      add(key, 1);
      clients.set(key, (clients.get(key) ?? 0) + 1);
      continue;
    }
    if (sub.link === to || target.isolated) continue;
    const isLds = sub.subject.startsWith("$LDS.");
    if (from.isSpoke && target.isSpoke && !isLds) continue;
    // The same-cluster rule does not apply to interest imported from another account.
    if (!isShadow && target.remoteCluster !== "" && from.remoteCluster === target.remoteCluster)
      continue;
    add(key, sub.queue === "" ? 1 : sub.weight);
  }
  for (const [key, n] of sums) {
    const [subject = "", queue] = key.split(" ");
    const isAllowed = mayBeAnnounced(to, subject as Latin1);
    // Servers' loop detection subjects are announced even if they are denied.
    const ofServers = key.startsWith("$LDS.") && queue === undefined;
    const left = isAllowed ? n : ofServers ? n - (clients.get(key) ?? 0) : 0;
    if (left === 0) sums.delete(key);
    else if (queue === undefined) sums.set(key, 1);
  }
  return sums;
}

function mayBeAnnounced(to: Link, subject: Latin1): boolean {
  const leaf = to.leaf;
  if (leaf === null) return false;
  const quiet = leaf.quietReceive?.rules.deny ?? [];
  if (quiet.some((entry) => covers(entry, subject))) return false;
  return leaf.receiveFilter?.allowsAnnouncement(subject) ?? true;
}

/** Whether `wide` covers every subject of `narrow`. */
export function covers(wide: string, narrow: string): boolean {
  if (!/[*>]/.test(wide)) return wide === narrow;
  const w = wide.split(".");
  const n = narrow.split(".");
  for (const [i, token] of w.entries()) {
    if (token === ">") return n.length > i;
    if (n[i] === undefined || n[i] === ">") return false;
    if (token !== "*" && token !== n[i]) return false;
  }
  return w.length === n.length;
}

/** Whether some subject matches both. */
export function meet(a: string, b: string): boolean {
  const [x, y] = [a.split("."), b.split(".")];
  for (let i = 0; i < Math.max(x.length, y.length); i++) {
    const [p, q] = [x[i], y[i]];
    if (p === undefined || q === undefined) return false;
    if (p === ">" || q === ">") return true;
    if (p !== q && p !== "*" && q !== "*") return false;
  }
  return true;
}

/** Whether every link is up and no data is in flight, so that the idle invariants apply. */
export function isQuiet(sim: Simulation): boolean {
  const areUp =
    sim.remotes.every(
      ({ isUp, connection }) => isUp && connection !== null && connection.heldBytes === 0,
    ) &&
    sim.routes.every(
      ({ isUp, connections }) =>
        isUp && [...connections.values()].every(({ heldBytes }) => heldBytes === 0),
    );
  const busy: string[] = [];
  for (const server of areUp ? sim.servers.values() : []) {
    if (!server.isRunning || server.engine.output.announcer.deadline > 0) return false;
    if (server.defects?.isArmed === true) return false;
    checkQuiet(server, busy);
  }
  return areUp && busy.length === 0;
}

/** Checks the invariants of an idle system, and returns a message for each violation. */
export function checkConvergence(sim: Simulation): string[] {
  const faults: string[] = [];
  for (const server of sim.servers.values()) {
    if (!server.isRunning) continue;
    for (const account of server.engine.accounts.values()) {
      for (const link of account.leaves) checkTable(server.name, account, link, faults);
    }
    faults.push(...gatewayFaults(server));
    checkQuiet(server, faults);
  }
  for (const { from, to } of sim.routes) {
    checkMembers(from, to, faults);
    checkMembers(to, from, faults);
  }
  for (const remote of sim.remotes) {
    const { link, hub, server } = remote;
    if (link === null || !remote.isUp) continue;
    const theirs = [...hub.engine.links.values()].filter(
      (other) =>
        other.leaf !== null &&
        !other.leaf.solicited &&
        other.leaf.remoteId === server.engine.options.serverId &&
        other.leaf.remoteAccount === remote.spec.account,
    );
    const other = theirs[0];
    if (other === undefined || theirs.length !== 1) {
      faults.push(`${remote.spec.id}: the hub has ${theirs.length} links for it`);
      continue;
    }
    compareEnds(remote.spec.id, link, other, faults);
    compareEnds(`${remote.spec.id} (hub end)`, other, link, faults);
  }
  return faults;
}

/** Checks the interest at both ends of one idle leaf link, for servers outside a `Simulation`. */
export function leafLinkFaults(atLeaf: Link, atHub: Link): string[] {
  const faults: string[] = [];
  checkTable("leaf", atLeaf.account, atLeaf, faults);
  checkTable("hub", atHub.account, atHub, faults);
  compareEnds("leaf", atLeaf, atHub, faults);
  compareEnds("hub", atHub, atLeaf, faults);
  return faults;
}

/** Compares the interest that one cluster member announced with what another received. */
function checkMembers(sender: SimServer, receiver: SimServer, faults: string[]): void {
  if (!sender.isRunning || !receiver.isRunning) return;
  const where = `${receiver.name} of ${sender.name}`;
  compareMaps(
    where,
    interestKnownOf(sender.engine, receiver.engine),
    announcedToMembers(sender.engine),
    faults,
  );
}

/** The interest that an engine announced to its cluster, by account, origin, subject and queue. */
export function announcedToMembers({ accounts }: Engine): Announced {
  const announced: Announced = new Map();
  for (const { name, interest } of accounts.values())
    for (const { origin, subject, queue, announced: weight } of interest.members?.announced() ?? [])
      announced.set([name, origin, subject, queue].join("|"), weight);
  return announced;
}

/** The interest that `receiver` holds for the cluster member in the first argument. */
export function interestKnownOf({ options }: Engine, receiver: Engine): Announced {
  const known: Announced = new Map();
  for (const { subs } of receiver.cluster.members.get(options.serverId)?.routes ?? [])
    for (const { account, origin, subject, queue, weight } of subs?.values() ?? [])
      known.set([account.name, origin, subject, queue].join("|"), weight);
  return known;
}

/** Compares the interest announced on a link with the engine's `wanted` and with the recount. */
function checkTable(server: string, account: Account, link: Link, faults: string[]): void {
  if (link.leaf === null || !link.isRegistered) return;
  const where = `${server}/${account.name} ${link.label}`;
  const announced = announcedTo(account, link);
  for (const entry of account.interest.entries()) {
    const wanted = account.interest.wanted(link, entry);
    const had = announced.get(entry.key) ?? 0;
    if (wanted !== had) faults.push(`${where}: "${entry.key}" announced ${had}, wanted ${wanted}`);
  }
  compareMaps(`${where}: announced against recount`, announced, recount(account, link), faults);
}

function announcedTo(account: Account, link: Link): Announced {
  const slot = link.leaf?.slot ?? -1;
  const announced: Announced = new Map();
  for (const entry of account.interest.entries()) {
    const n = entry.announcedTo(slot);
    if (n > 0) announced.set(entry.key, n);
  }
  return announced;
}

/** Compares the interest that `from` announced with the subscriptions that `to` holds. */
function compareEnds(where: string, from: Link, to: Link, faults: string[]): void {
  const held: Announced = new Map();
  for (const [key, sub] of to.subs ?? []) held.set(key, sub.weight);
  const announced = announcedTo(from.account, from);
  // The receiver discards literal interest in subjects that it may not send.
  for (const key of announced.keys()) {
    const [subject = ""] = key.split(" ");
    const refused = to.leaf?.sendFilter?.allows(subject as Latin1) === false;
    if (refused && !held.has(key)) announced.delete(key);
  }
  compareMaps(`${where}: held against announced`, held, announced, faults);
}

function compareMaps(where: string, got: Announced, want: Announced, faults: string[]): void {
  for (const [key, n] of want) {
    const had = got.get(key) ?? 0;
    if (had !== n) faults.push(`${where}: "${key}" is ${had}, must be ${n}`);
  }
  for (const [key, n] of got)
    if (!want.has(key)) faults.push(`${where}: "${key}" is ${n}, must be absent`);
}

/** Checks that an idle server has no queued data and no paused links. */
function checkQuiet(server: SimServer, faults: string[]): void {
  for (const link of server.engine.links.values()) {
    const where = `${server.name} ${link.label}`;
    if (link.out.bytes > 0 || link.queued > 0) {
      faults.push(`${where}: ${link.out.bytes} bytes unsent, ${link.queued} queued`);
    }
    if (link.login.bufferedInput !== null) faults.push(`${where}: holds input`);
    if (link.parse.carry !== null)
      faults.push(`${where}: holds ${link.parse.length} bytes of a unit`);
    if (link.stalled || server.socketOf(link)?.isPaused === true)
      faults.push(`${where}: is still paused`);
  }
}

/** A backlog may exceed its limit by one read of this size, plus one payload, per producer. */
const MAX_READ = 64 * 1024;

/**
 * Checks that each receiver's backlog is within its limit. `payload` is the largest message size.
 */
export function checkMemory(sim: Simulation, payload = 100_000): string[] {
  const faults: string[] = [];
  for (const server of sim.servers.values()) {
    if (!server.isRunning) continue;
    const { links, options } = server.engine;
    const producers = [...links.values()].filter(({ inMsgs }) => inMsgs > 0).length;
    for (const link of links.values()) {
      const { leaf } = link;
      const below = server.socketOf(link)?.backlogBytes ?? 0;
      const waiting = below + (link.paced?.waiting(link) ?? link.out.bytes);
      const limit = leaf === null ? options.maxPending : options.leaf.maxPending;
      if (waiting > (leaf?.remote?.maxPending ?? limit) + (MAX_READ + payload) * producers)
        faults.push(`${server.name} ${link.label}: ${waiting} bytes wait`);
    }
  }
  return faults;
}

/** Checks for state that is left after all clients, or all links, have closed. */
export function checkNothingLeaks(sim: Simulation, stage: "clients gone" | "links gone"): string[] {
  const faults: string[] = [];
  const standing = standingInterest(sim);
  for (const server of sim.servers.values()) {
    if (!server.isRunning) continue;
    const { engine } = server;
    const clients = [...engine.links.values()].filter((link) => link.kind === KIND_CLIENT);
    const where = `${server.name} (${stage})`;
    if (clients.length > 0 || engine.counters.clients !== 0) {
      faults.push(`${where}: ${clients.length} client links, count ${engine.counters.clients}`);
    }
    for (const account of engine.accounts.values()) {
      checkAccount(`${where} ${account.name}`, account, { stage, standing }, faults);
    }
    if (stage === "links gone") {
      if (engine.links.size > 0) faults.push(`${where}: ${engine.links.size} links`);
      if (server.socketCount > 0) faults.push(`${where}: ${server.socketCount} sockets`);
      engine.advance(sim.clock.now + 10_000_000);
      const timers = engine.scheduler.timers.pending.filter(({ name }) => name === "link");
      if (timers.length > 0) faults.push(`${where}: ${timers.length} timers`);
    }
  }
  return faults;
}

interface Expected {
  readonly stage: "clients gone" | "links gone";
  /** The subjects that service imports and mappings keep interest in permanently. */
  readonly standing: ReadonlySet<string>;
}

function standingInterest(sim: Simulation): ReadonlySet<string> {
  const accounts = [...sim.servers.values()].flatMap((server) => server.accounts);
  const imports = accounts.flatMap((account) => account.imports);
  return new Set([
    ...(sim.gateways.seeds.size > 0 ? [GATEWAY_REPLIES] : []),
    ...imports.filter((item) => item.kind === "service").map((item) => item.to),
    ...accounts.flatMap((account) => account.mappings.map((mapping) => mapping.source)),
  ]);
}

function checkAccount(
  where: string,
  account: Account,
  { stage, standing }: Expected,
  faults: string[],
): void {
  if (account.clients.size > 0) faults.push(`${where}: ${account.clients.size} clients bound`);
  const left = [...account.sublist].filter(
    ({ subject }) =>
      !standing.has(subject) && (stage === "links gone" || !subject.startsWith("$LDS.")),
  );
  let expectedBytes = [...account.sublist].reduce((sum, { bytes }) => sum + bytes, 0);
  for (const { login } of account.leaves) expectedBytes += login.charge?.bytes ?? 0;
  const rules = new Set([...account.leaves].map(({ login }) => login.charge?.rules));
  for (const one of rules) expectedBytes += one?.bytes ?? 0;
  if (account.subscriptionBytes !== expectedBytes)
    faults.push(
      `${where}: ${account.subscriptionBytes - expectedBytes} bytes of subscriptions are left`,
    );
  for (const sub of left) faults.push(`${where}: a subscription to "${sub.subject}" is left`);
  for (const entry of account.interest.entries()) {
    if (standing.has(entry.subject)) continue;
    if (stage === "links gone" && entry.subject !== account.lds) {
      faults.push(`${where}: interest in "${entry.key}" is left`);
    }
    if (!entry.isLds && entry.local + entry.down + entry.up !== 0) {
      faults.push(
        `${where}: interest in "${entry.key}" counts ${entry.local + entry.down + entry.up}`,
      );
    }
  }
  if (stage === "links gone" && account.leaves.size > 0) {
    faults.push(`${where}: ${account.leaves.size} leaf links bound`);
  }
}
