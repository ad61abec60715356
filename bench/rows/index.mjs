/** All rows, in the table's order. */
import { accountRows, ruleRows } from "./accounts.mjs";
import { browserRows } from "./browser.mjs";
import { burstRows } from "./bursts.mjs";
import { deviceRows } from "./device.mjs";
import { fleetRows } from "./fleet.mjs";
import { fleetHistoryRows } from "./fleet-history.mjs";
import { fleetStreamRows } from "./fleet-streams.mjs";
import { frontRows } from "./fronts.mjs";
import { fullHubRows } from "./full-hub.mjs";
import { gatewayRows } from "./gateways.mjs";
import { hardeningRows } from "./hardening.mjs";
import { jetStreamRows } from "./jetstream.mjs";
import { largeFleetRows } from "./large-fleet.mjs";
import { latencyRows } from "./latency.mjs";
import { leafRows } from "./leaf.mjs";
import { messageRows } from "./messages.mjs";
import { monitoringRows } from "./monitoring.mjs";
import { mqttRows } from "./mqtt.mjs";
import { operationRows } from "./operations.mjs";
import { processRows } from "./process.mjs";
import { readingRows } from "./readings.mjs";
import { realFleetRows } from "./real-fleet.mjs";
import { routeRows } from "./routes.mjs";
import { serviceRows } from "./service.mjs";
import { slowLinkRows } from "./slow-links.mjs";
import { sourcingRows } from "./sourcing.mjs";
import { spoolRows } from "./spool.mjs";

/** @type {import("./row.mjs").Row[]} */
export const rows = [
  // These are compared with "1:1, 120 B", so they run close to it.
  ...ruleRows,
  ...messageRows,
  ...leafRows,
  ...spoolRows,
  ...sourcingRows,
  ...fleetRows,
  ...readingRows,
  ...realFleetRows,
  ...largeFleetRows,
  ...frontRows,
  ...fleetStreamRows,
  ...fleetHistoryRows,
  ...slowLinkRows,
  ...routeRows,
  ...gatewayRows,
  ...latencyRows,
  ...burstRows,
  ...jetStreamRows,
  ...fullHubRows,
  ...mqttRows,
  ...processRows,
  ...deviceRows,
  ...browserRows,
  ...monitoringRows,
  ...operationRows,
  ...accountRows,
  ...serviceRows,
  ...hardeningRows,
];
