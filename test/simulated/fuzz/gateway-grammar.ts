/** What servers of other clusters send on a gateway, in any order and with any arguments. */
import { shortHash } from "../../../src/core/subject/gateway-reply.ts";
import type { Random } from "../../../src/testing/simulator/random.ts";
import { anyPeer, join, maybe, message, SIZES, subject } from "./grammar.ts";
import { account, names, say } from "./route-grammar.ts";

/** The name of the cluster under test, and of the one that it dials. */
export const [OWN, OTHER] = ["C", "G"];

function connect(random: Random): string {
  const members = { user: "u", pass: random.pick(["p", "x"]), gateway: random.pick([OTHER, ""]) };
  return `CONNECT ${say(random, members, { gateway: OTHER, pass: "p" })}\r\n`;
}

function info(random: Random, isFirst: boolean): string {
  const members = {
    server_id: random.pick(["NFUZZ", ""]),
    server_name: random.pick(["fuzz", "n", ""]),
    headers: random.chance(0.8),
    gateway: random.pick([OTHER, OTHER, OTHER, OTHER, OWN, "H", "", "a\r\nb"]),
    gateway_urls: random.pick([[], ["h:1"], ["", ":", "u:p@h:1"]]),
    gateway_iom: random.chance(0.5),
    gateway_cmd: random.pick([0, 1, 2, 2, 3, 3, 77]),
    gateway_cmd_payload: random.pick(["JEc=", "JEc=", "QQ==", "bm9uZQ==", "", "!", "DQo="]),
  };
  const isSound = isFirst || random.chance(0.7);
  return `INFO ${say(random, members, isSound ? { gateway: OTHER } : {})}\r\n`;
}

function prefixed(random: Random): string {
  const cluster = shortHash(random.pick([OWN, OTHER]));
  return `_GR_.${cluster}.${random.pick(["ssssss.", "s", ""])}${subject(random)}`;
}

/** What the peer sends on a connection that it opened. */
export function inboundOperation(random: Random): string {
  const kind = random.below(20);
  if (kind === 0) return outboundOperation(random);
  if (kind === 1) return random.chance(0.5) ? connect(random) : info(random, false);
  if (kind < 4) return message(random, "RMSG", false, [account(random), prefixed(random)]);
  if (kind < 7)
    return message(random, "RMSG", false, [account(random), subject(random), prefixed(random)]);
  return message(random, kind < 12 ? "HMSG" : "RMSG", kind < 12, names(random));
}

/** What the peer sends on a connection that it accepted. */
export function outboundOperation(random: Random): string {
  const kind = random.below(20);
  const target = [account(random), subject(random)];
  if (kind === 0)
    return random.chance(0.5) ? anyPeer(random) : message(random, "RMSG", false, target);
  if (kind < 6) return info(random, false);
  if (kind < 9) return join(random, random.pick(["A+", "A-"]), account(random));
  if (kind < 13) return join(random, "RS-", ...target, ...maybe(random, () => "q"));
  return join(random, "RS+", ...target, ...maybe(random, () => `q ${random.pick(SIZES)}`));
}

export function gatewayGreeting(random: Random, role: "inbound" | "outbound"): string {
  return (role === "inbound" ? connect(random) : "") + info(random, true);
}
