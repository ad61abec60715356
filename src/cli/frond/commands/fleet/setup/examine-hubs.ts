/** Runs those checks of the doctor on a fleet's hub that need no file of its machines. */
import { type Place, placeText } from "../../../../../config/config-error.ts";
import { findMistakes } from "../../../../../config/index.ts";
import type { Examine } from "../../../../../office/setup/hub-checks.ts";
import { checkCluster } from "../../doctor/cluster.ts";
import { Examination, type Finding } from "../../doctor/finding.ts";
import { checkFleetSettings } from "../../doctor/fleet-settings.ts";
import { checkGateways } from "../../doctor/gateways.ts";
import { checkDomainPair, checkJetStream } from "../../doctor/jetstream.ts";
import { checkPorts } from "../../doctor/ports.ts";
import { checkPair } from "../../doctor/server.ts";

const textOf = ({ problem, why, fix }: Partial<Finding>): string =>
  [problem, why, fix].filter(Boolean).join("; ");

const placed = (place: Place | null, text: string): string =>
  place === null || place.line === 0 ? text : `${placeText(place)}: ${text}`;

const placedText = (finding: Omit<Finding, "severity" | "why"> & { why?: string }): string =>
  placed(finding.place, textOf(finding));

export const examineHubs: Examine = (configs, ofDevice) => {
  const device = new Examination("device.conf", ofDevice);
  const hubs = configs.map((loaded) => new Examination(loaded.options.serverName ?? "hub", loaded));
  for (const hub of hubs) {
    checkPorts(hub);
    checkJetStream(hub);
  }
  checkCluster(hubs);
  checkGateways(hubs);
  checkFleetSettings(hubs);
  // The doctor can only guess to which member a route leads.
  const routes = new Set<unknown>(
    configs.map(
      ({ options, origin }) =>
        options.cluster?.routes.length && origin.places.of("cluster", "routes"),
    ),
  );
  const harmful = [
    ...hubs.flatMap((hub) => hub.openings),
    ...hubs
      .flatMap((hub) => hub.findings)
      .filter(({ severity, place }) => severity === "error" && !routes.has(place)),
  ];
  // The devices may run another text than the folder's, so a comparison with it proves nothing.
  for (const hub of hubs) {
    checkPair(device, hub);
    checkDomainPair(device, hub);
  }
  return hubs.map(({ loaded: { warnings, origin }, openings, findings }) => ({
    refusals: harmful
      .filter((one) => openings.includes(one) || findings.includes(one))
      .map(placedText),
    warnings: [
      ...warnings.map((one) => placed(one, one.message)),
      ...findMistakes(origin.places).map(placedText),
      ...findings.filter((one) => one.severity !== "note" && !harmful.includes(one)).map(textOf),
    ],
  }));
};
