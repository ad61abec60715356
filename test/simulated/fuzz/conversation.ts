/** What a peer of any kind says, from the beginning. */
import type { Random } from "../../../src/testing/simulator/random.ts";
import {
  clientConnect,
  clientOperation,
  hubInfo,
  leafConnect,
  leafOperation,
  type Role,
} from "./grammar.ts";
import { routeGreeting, routeOperation } from "./route-grammar.ts";
import { gatewayGreeting, inboundOperation, outboundOperation } from "./gateway-grammar.ts";

const OPERATIONS: Readonly<Record<Role, (random: Random) => string>> = {
  client: clientOperation,
  leaf: leafOperation,
  hub: leafOperation,
  member: routeOperation,
  seed: routeOperation,
  inbound: inboundOperation,
  outbound: outboundOperation,
};

/** A whole conversation from the peer's side. */
export function conversation(random: Random, role: Role): string {
  let text = "";
  if (random.chance(0.95)) {
    if (role === "client") text += clientConnect(random);
    else if (role === "leaf") text += leafConnect(random);
    else if (role === "inbound" || role === "outbound") text += gatewayGreeting(random, role);
    else if (role !== "hub") text += routeGreeting(random, role);
    else text += hubInfo(random, false) + (random.chance(0.9) ? hubInfo(random, true) : "");
  }
  const count = random.chance(0.05) ? 60 : random.between(1, 14);
  for (let i = 0; i < count; i++) text += OPERATIONS[role](random);
  return text;
}
