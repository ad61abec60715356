/** Runs those checks of the doctor on a fleet's hub that need no file of its machines. */
import { findMistakes } from "../../../../../config/index.ts";
import type { Examine } from "../../../../../office/setup/hub-checks.ts";
import { checkCluster } from "../../doctor/cluster.ts";
import { Examination, type Finding } from "../../doctor/finding.ts";
import { checkFleetSettings } from "../../doctor/fleet-settings.ts";
import { checkGateways } from "../../doctor/gateways.ts";
import { checkDomainPair, checkJetStream } from "../../doctor/jetstream.ts";
import { checkPair, checkServer } from "../../doctor/server.ts";

const textOf = ({ problem, why, fix }: Partial<Finding>): string =>
  [problem, why, fix].filter(Boolean).join("; ");

export const examineHubs: Examine = (configs, ofDevice) => {
  const device = new Examination("device.conf", ofDevice);
  const hubs = configs.map((loaded) => new Examination(loaded.options.serverName ?? "hub", loaded));
  for (const hub of hubs) {
    checkServer(hub);
    checkJetStream(hub);
    checkPair(device, hub);
    checkDomainPair(device, hub);
  }
  checkCluster(hubs);
  checkGateways(hubs);
  checkFleetSettings(hubs);
  const findings = hubs.flatMap((hub) => hub.findings);
  // The doctor can only guess to which member a route leads.
  const routes = new Set<unknown>(
    configs.map(
      ({ options, origin }) =>
        options.cluster?.routes.length && origin.places.of("cluster", "routes"),
    ),
  );
  const harmful = [
    ...hubs.flatMap((hub) => hub.openings),
    ...findings.filter(({ severity, place }) => severity === "error" && !routes.has(place)),
  ];
  return {
    refusals: harmful.map(textOf),
    warnings: [
      ...configs.flatMap(({ warnings }) => warnings.map(({ message }) => message)),
      ...configs.flatMap(({ origin }) => findMistakes(origin.places).map(textOf)),
      ...findings.filter((one) => one.severity !== "note" && !harmful.includes(one)).map(textOf),
    ],
  };
};
