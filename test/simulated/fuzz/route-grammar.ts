/** What members of a cluster say to each other, in any order and with any arguments. */
import type { Random } from "../../../src/testing/simulator/random.ts";
import { anyPeer, join, json, maybe, message, SIZES, subject } from "./grammar.ts";

/** Ours is in the middle: some are without pools, and some want more than there is. */
const POOLS = [undefined, undefined, 1, 3, 5, -1, 1e9, 2 ** 40];

export function account(random: Random): string {
  return random.pick(["$G", "$G", "$G", "A", "A", "$SYS", "none", "\xff", "|", "+"]);
}

function connect(random: Random): string {
  const members = {
    name: random.pick(["NFUZZ", "NFUZZ", "NFUZZ", "NGOOD", "", "N"]),
    cluster: random.pick(["C", "C", "C", "C", "C", "", "D", "_", "a b"]),
    cluster_dynamic: random.chance(0.2),
    headers: random.chance(0.8),
    lnoc: random.chance(0.7),
    ln: random.chance(0.5),
    user: "u",
    pass: random.pick(["p", "x"]),
    lang: random.chance(0.02) ? "go" : "",
    gateway: random.chance(0.02) ? "G" : "",
  };
  const known = { name: "NFUZZ", cluster: "C", pass: "p", lang: "", gateway: "" };
  return `CONNECT ${say(random, members, known)}
`;
}

/** Mostly something that a real member could say; of a name that comes twice the last counts. */
export function say(
  random: Random,
  members: Readonly<Record<string, unknown>>,
  known: Readonly<Record<string, unknown>>,
): string {
  if (random.chance(0.2)) return json(random, members);
  const kept = Object.entries(members).filter(() => random.chance(0.6));
  return JSON.stringify({ ...Object.fromEntries(kept), ...known });
}

function info(random: Random, isFirst: boolean): string {
  const members = {
    server_id: random.pick(["NFUZZ", "NFUZZ", "NGOOD", "NOTHER", "", "N"]),
    server_name: random.pick(["fuzz", "good", "n"]),
    cluster: random.pick(["C", "C", "C", "", "D", "_"]),
    host: "127.0.0.1",
    port: random.pick([1, 0, -1, 1e9]),
    ip: random.pick(["", "nats-route://127.0.0.1:1/", "nope", "http://[::1"]),
    proto: random.pick([1, 3, -1]),
    headers: random.chance(0.8),
    compression: random.pick(["", "off", "accept", "s2_auto", "s2_fast", "not supported", "weird"]),
    route_pool_size: random.pick(POOLS),
    route_pool_idx: random.chance(0.9) ? undefined : random.pick([0, 1, 2, 4, -1, 1e9]),
    route_account: random.chance(0.95) ? undefined : account(random),
    route_acc_add_reqid: random.chance(0.9) ? undefined : random.pick(["x", ""]),
    gossip_mode: random.pick([0, 1, 2, 9]),
    connect_urls: random.pick([[], ["h:1"], ["", "nope"]]),
    leafnode_urls: random.pick([[], ["h:1"], ["", ":"]]),
    import: random.pick([undefined, {}, { allow: ["foo.>"] }]),
    export: random.pick([undefined, {}, { deny: ["bar"] }]),
    lnoc: random.chance(0.7),
    lnocu: random.chance(0.7),
    ln: random.chance(0.5),
    ldm: random.chance(0.05),
    gateway: random.chance(0.02) ? "G" : undefined,
  };
  const known = { server_id: "NFUZZ", server_name: "fuzz", cluster: "C", compression: "off" };
  return `INFO ${say(random, members, isFirst ? known : {})}\r\n`;
}

export function names(random: Random): string[] {
  const all = [...maybe(random, () => account(random), 0.95), subject(random)];
  const kind = random.below(6);
  if (kind < 2) all.push(...maybe(random, () => subject(random)));
  else if (kind === 2)
    all.push("|", "q", ...maybe(random, () => "w".padEnd(random.below(300), " q")));
  else if (kind === 3) all.push("+", subject(random), "q", ...maybe(random, () => "w"));
  else if (kind === 4) all.push(random.pick(["|", "+", "-", "r"]), random.pick(["|", "+", "q"]));
  return all;
}

const origin = (random: Random): string => random.pick(["L", "L", "_", "C", "\xff"]);

export function routeOperation(random: Random): string {
  const queue = (): string[] =>
    maybe(random, () => `${random.pick(["q", "w"])} ${random.pick(SIZES)}`);
  switch (random.below(14)) {
    case 0:
      return random.chance(0.2) ? connect(random) : info(random, false);
    case 1:
    case 2:
    case 3:
      return join(random, "RS+", account(random), subject(random), ...queue());
    case 4:
      return join(random, "LS+", origin(random), account(random), subject(random), ...queue());
    case 5:
      return join(random, "RS-", account(random), subject(random), ...maybe(random, () => "q"));
    case 6:
      return join(random, "LS-", origin(random), account(random), subject(random));
    case 7:
      return message(random, "LMSG", true, [origin(random), ...names(random)]);
    case 8:
    case 9:
      return message(random, "HMSG", true, names(random));
    case 10:
      return random.pick(["A+ x\r\n", "A- x\r\n", "PONG\r\n", "PONG\r\n", anyPeer(random)]);
    default:
      return message(random, random.chance(0.9) ? "RMSG" : "rmsg", false, names(random));
  }
}

/** The beginning: of a member that dials us, or of one that we dialled. */
export function routeGreeting(random: Random, role: "member" | "seed"): string {
  if (role === "seed") return info(random, true);
  return connect(random) + (random.chance(0.95) ? info(random, true) : "");
}
