/**
 * What this build offers to users, one name a line. Each list has a file in `test/upgrade/release/names`, to
 * which `scripts/generate/record-release.mjs` adds, and later builds must keep every line of it.
 */
import { deploymentNames } from "./deployment.ts";
import { csvColumns, exitCodes, logLines } from "./processes.ts";
import * as running from "./running.ts";
import * as source from "./source.ts";
import * as tables from "./tables.ts";

type List = (t: running.Cleanup) => string[] | Promise<string[]>;

export const LISTS: Readonly<Record<string, List>> = {
  options: () => [...tables.optionNames(), ...source.optionWords()],
  defaults: tables.defaults,
  environment: source.environmentNames,
  commands: tables.commandNames,
  "command-members": source.commandMembers,
  "monitoring-routes": running.monitoringRoutes,
  "monitoring-parameters": source.queryParameters,
  "monitoring-members": async (t) => [
    ...source.monitoringMembers(),
    ...source.dialCauses(),
    ...tables.limitNames(),
    ...(await running.answeredMembers(t)),
  ],
  metrics: async (t) => [...source.metricNames(), ...(await running.metricNames(t))],
  "system-subjects": running.systemSubjects,
  "service-routes": running.serviceRoutes,
  protocols: async (t) => [
    ...tables.protocolNames(),
    ...source.jetStreamMembers(),
    ...(await running.infoMembers(t)),
  ],
  headers: source.headerNames,
  fleets: tables.fleetNames,
  deployment: deploymentNames,
};

/** These start many processes. */
export const SLOW_LISTS: Readonly<Record<string, List>> = {
  "exit-codes": exitCodes,
  "csv-columns": csvColumns,
  "logs-and-signals": logLines,
};
