/**
 * The calls from the shared engine into the code for routes and gateways. A browser's engine gets
 * none, so its bundle does not contain that code.
 */
import { GatewayInterest } from "../model/interest/gateway-interest.ts";
import { MemberInterest } from "../model/interest/member-interest.ts";
import { nearestGateway, TO_GATEWAY } from "../routing/forward/to-gateway.ts";
import { TO_ROUTE } from "../routing/forward/to-route.ts";
import { answerThroughGateway } from "../routing/replies/gateway-answers.ts";
import { announceToGateways } from "../runtime/output/gateway-interest.ts";
import { announceToMembers } from "../runtime/output/route-interest.ts";
import { checkHubInterest } from "./gateway/leaf-loops.ts";
import type { Clustering } from "./host.ts";

export const CLUSTERING: Clustering = {
  memberInterest: () => new MemberInterest(),
  gatewayInterest: () => new GatewayInterest(),
  announce(engine, account) {
    if (account.interest.members?.isDirty === true) announceToMembers(engine, account);
    if (account.interest.gateways?.isDirty === true) announceToGateways(engine, account);
  },
  toRoute: TO_ROUTE,
  toGateway: TO_GATEWAY,
  nearestGateway,
  answerThroughGateway,
  checkHubInterest,
};
