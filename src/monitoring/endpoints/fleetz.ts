/** `/fleetz` (Frond only) lists the leaf nodes that have logged in, whether online or offline. */
import { gather, type Task } from "../../core/index.ts";
import { dated } from "../formats.ts";
import type { JsonObject } from "../json.ts";
import { MonitorError, type Query, queryText } from "../query.ts";
import { announcedName, type FleetzReport } from "../roster/device-status.ts";
import { deviceCounts, deviceEntry, type DeviceFilter, listDevices } from "../roster/devices.ts";
import type { MonitorState } from "../state.ts";

export function fleetzOptions(query: Query): DeviceFilter {
  const state = queryText(query, "state").toLowerCase();
  if (!["", "online", "offline"].includes(state))
    throw new MonitorError(400, "state must be online or offline");
  return { account: queryText(query, "acc"), online: state ? state === "online" : undefined };
}

export function* fleetz(state: MonitorState, filter: DeviceFilter): Task<FleetzReport> {
  const { serverId, serverName } = state.engine.options;
  const { missing } = state.roster.members;
  return {
    server_id: serverId,
    server_name: serverName,
    now: dated(state, state.now),
    ...(yield* deviceCounts(state, filter.account)),
    devices: yield* gather(yield* listDevices(state, filter), deviceEntry),
    missing_members: missing.length > 0 ? missing : undefined,
  };
}

/** The devices that are connected to this server, in the form of `/leafz`, for another member. */
export function* connectedDevices({ roster }: MonitorState): Task<JsonObject> {
  const leafs = yield* gather(roster.devices(), ({ name, account, login, links }) =>
    links.length > 0 ? { name: announcedName({ name, login }), account, login } : undefined,
  );
  return { leafs };
}
