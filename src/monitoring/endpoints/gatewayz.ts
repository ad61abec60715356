/** `/gatewayz` of a server without gateways. */
import { dated } from "../formats.ts";
import type { JsonObject } from "../json.ts";
import { type Query, queryBool, querySubs } from "../query.ts";
import type { MonitorState } from "../state.ts";

export function checkGatewayzQuery(query: Query): void {
  querySubs(query);
  queryBool(query, "accs");
}

export function gatewayz(state: MonitorState): JsonObject {
  return {
    server_id: state.engine.options.serverId,
    now: dated(state, state.now),
    outbound_gateways: {},
    inbound_gateways: {},
  };
}
