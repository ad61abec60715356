/** The exports of the monitoring layer: read-only snapshots of a server, and HTTP responses. */
export { accountDetail, accountStat, accstatz } from "./endpoints/accountz.ts";
export {
  addTraffic,
  NO_TRAFFIC,
  snapshotLink,
  snapshotSubscription,
  subscriptionsOf,
  type ClosedConnections,
  type ClosedTotals,
  type ConnectionSnapshot,
  type SubscriptionSnapshot,
  type Traffic,
} from "./connection-snapshot.ts";
export { connz } from "./endpoints/connz.ts";
export {
  answer,
  countRequest,
  ENDPOINT_PATHS,
  isOwnEndpoint,
  normalBasePath,
  ROSTER_PATHS,
  type MonitorReply,
} from "./endpoints.ts";
export { roundTrip, dated, uptime } from "./formats.ts";
export {
  explainSubject,
  explainz,
  type ExplainedGateway,
  type ExplainedLink,
  type ExplainedMember,
  type ExplainedReason,
  type ExplainedVerdict,
  type Explanation,
} from "./endpoints/explainz.ts";
export * from "./link-status.ts";
export { type LinkHealth, linkHealth } from "./link-health.ts";
export { connectedDevices, fleetz } from "./endpoints/fleetz.ts";
export type { Device, DeviceSpool } from "./roster/device.ts";
export {
  announcedName,
  hasName,
  HUB_CRASHED,
  LEFT_MEMBER,
  qualifiedName,
} from "./roster/device-status.ts";
export { isOnline, type KnownDevice, listDevices, type RosterView } from "./roster/devices.ts";
export { failingRoutes, membersFault } from "./members.ts";
export { encodeJson, jsonPieces, omit, sortedObject, type Json, type JsonObject } from "./json.ts";
export { remoteHealth, roundTripStats } from "./endpoints/linkz.ts";
export { MonitorError, type Query } from "./query.ts";
export { routeLinks } from "./endpoints/routez.ts";
export type {
  AccountFacts,
  ClusterFacts,
  ConfigFacts,
  CredentialsKind,
  ExportFacts,
  GatewayFacts,
  GatewayView,
  ImportFacts,
  LeafRemoteFacts,
  ListenerView,
  MappingFacts,
  FrontView,
  MonitorState,
  ProcessFacts,
  RemoteView,
  RuntimeFacts,
  MqttFacts,
  WebSocketFacts,
} from "./state.ts";
export { accountJetStream, SERVICE_NAMES, serviceData } from "./services.ts";
export { serverInfo, statsz } from "./endpoints/statsz.ts";
export { subsz } from "./endpoints/subsz.ts";
export type * from "./jetstream-view.ts";
export type { SpoolView } from "./spools.ts";
