/** Advises the settings that keep one device from costing the other devices and their hub. */
import { unverifiedClaims } from "../../../../auth/index.ts";
import type { Options, PlaceStep } from "../../../../config/index.ts";
import { statusSubject } from "../../../../fleet/contract/names.ts";
import type { Examination, Severity } from "./finding.ts";
import { hubsAt } from "./leaf-login.ts";

const RECONNECTS =
  "each device's reconnect is sent to all other devices, whatever their permissions";
const COSTLY_MODES: readonly string[] = ["s2_auto", "s2_better", "s2_best"];

/** An isolation option that is written as `false` is a decision, and gets no advice. */
export function checkFleetSettings(exams: readonly Examination[]): void {
  const hubs = fleetHubs(exams);
  for (const exam of exams) {
    checkDevice(exam, exams);
    if (hubs.includes(exam)) checkHub(exam, "warning");
    else if (mayBeHub(exam) && !hasUplink(exam)) checkHub(exam, "note");
  }
}

/** The servers that the files show to be a fleet's hub: a device dials them, or they have a device's login. */
export function fleetHubs(exams: readonly Examination[]): Examination[] {
  const dialled = new Set(
    exams.flatMap((exam) => fleetRemotes(exam, exams).flatMap(({ hubs }) => hubs)),
  );
  return exams.filter(
    (exam) =>
      !hasUplink(exam) &&
      (dialled.has(exam) || (mayBeHub(exam) && hasDeviceLogins(exam.loaded.options))),
  );
}

const mayBeHub = ({ loaded: { options } }: Examination): boolean =>
  options.leafnodes.port !== 0 && options.jetstream.enabled;

/** The place of each remote with `fleet`, and its hubs among the examined files. */
function fleetRemotes(
  exam: Examination,
  exams: readonly Examination[],
): { at: PlaceStep[]; hubs: Examination[] }[] {
  const others = exams.filter((other) => other !== exam);
  return exam.loaded.options.leafnodes.remotes.flatMap((remote, i) => {
    if (!remote.fleet || remote.disabled) return [];
    const hubs = remote.urls.flatMap((url) => hubsAt(url, exam, others));
    return { at: ["leafnodes", "remotes", i], hubs };
  });
}

function checkDevice(exam: Examination, exams: readonly Examination[]): void {
  for (const { at, hubs } of fleetRemotes(exam, exams))
    if (!exam.has(...at, "requestIsolation") && !hubs.some(hasUplink))
      exam.add(
        "warning",
        [...at, "fleet"],
        [
          "this device has no request_isolation",
          `unless the hub has isolate, ${RECONNECTS}`,
          "add request_isolation: true, or false if devices talk to each other or reach the hub through another leaf node. The hub's leafnodes block should have isolate: true and compression: s2_fast",
        ],
      );
}

/** On a server between the devices and their hub, isolation would separate the two. */
const hasUplink = ({ loaded }: Examination): boolean => loaded.options.leafnodes.remotes.length > 0;

/** Whether any permission in the file, or in an account that it preloads, names a device's status. */
function hasDeviceLogins({ accounts, authorization, resolverPreload }: Options): boolean {
  const claims = Object.values(resolverPreload ?? {}).map((jwt) => unverifiedClaims(jwt));
  return JSON.stringify([accounts, authorization, claims]).includes(`"${statusSubject("")}`);
}

/** The severity is `note` if the files do not show that the leaf nodes are a fleet. */
function checkHub(exam: Examination, severity: Severity): void {
  if (!exam.has("leafnodes", "isolateLeafnodeInterest"))
    exam.add(
      severity,
      ["leafnodes"],
      [
        "this hub does not isolate its leaf nodes",
        `in a fleet, ${RECONNECTS}`,
        "add isolate: true to the leafnodes block, or false if leaf nodes talk to each other. It needs a restart, and Frond or nats-server 2.12 or later",
      ],
    );
  const { mode } = exam.loaded.options.leafnodes.compression;
  if (COSTLY_MODES.includes(mode))
    exam.add(
      severity,
      ["leafnodes", "compression"],
      [
        `this hub compresses its leaf links with ${mode}`,
        "in a fleet on slow lines, the higher levels cost the hub CPU time for each acknowledgement",
        "set compression: s2_fast in the leafnodes block",
      ],
    );
}
