/**
 * The doctor's checks that log in to a hub. For a remote with `fleet`, it takes no commands, and
 * reads the permissions and the interest that the hub announces.
 */
import {
  deviceNameFault,
  type LeafRemoteOptions,
  type LoadedOptions,
} from "../../../../config/index.ts";
import { type LeafState, type Link, printable, utf8ToLatin1 } from "../../../../core/index.ts";
import {
  hasConsumer,
  hasInterest,
  isCluster,
  missingPermissions,
} from "../../../../fleet/device/link-checks.ts";
import type { Inspection } from "../../../../server/fleet/trial-login.ts";
import { configuredLogin, deviceName } from "../../../../server/fleet/login.ts";
import {
  COMMANDS_STREAM,
  inboxPrefix,
  RESULTS_STREAM,
  resultSubject,
  STATUS_STREAM,
  statusSubject,
} from "../../../../fleet/contract/names.ts";
import { loadServerConfig } from "../../../../platform/files/image-paths.ts";
import { nodePlatform } from "../../../../platform/platform.ts";
import { Examination, type Finding } from "./finding.ts";
import { isDialled, otherRefusals, tryLogin } from "./hub-login.ts";
import { type MayUse, unservedMirrors } from "../../../../server/fleet/mirror-rights.ts";

const ANY_ID = "id";

/** A stream or consumer that is offline, or is electing a leader, looks the same as a missing one. */
function unlessHidden(link: Link, remedy: string): string {
  const advice = `if "frond fleet" does not report it as offline, ${remedy}`;
  if (!isCluster(link)) return advice;
  return `the hub may be electing a leader, so run the doctor again in a minute; if this remains, and ${advice}`;
}

/** The other checks report a file that cannot be loaded. */
export async function examineHubs(file: string, requiresLogin: boolean): Promise<Finding[]> {
  let loaded: LoadedOptions;
  try {
    loaded = loadServerConfig(file);
  } catch {
    return [];
  }
  const exam = new Examination(file, loaded);
  for (const [i, remote] of loaded.options.leafnodes.remotes.entries()) {
    if (remote.disabled) continue;
    const at = ["leafnodes", "remotes", i, remote.fleet ? "fleet" : "urls"];
    const name = remote.fleet ? checkedName(exam, at, remote) : null;
    if (!isDialled(remote) || (name === null && !requiresLogin)) continue;
    const inspection = name === null ? undefined : deviceInspection(exam, at, name, remote);
    const login = await tryLogin(loaded, remote, inspection);
    const refusals = requiresLogin && login.outcome === "refused" ? [login] : [];
    if (requiresLogin && login.outcome === "accepted")
      refusals.push(...(await otherRefusals(loaded, remote, login)));
    for (const { address, reason } of refusals)
      exam.add("error", at, [
        `the login at ${address} failed: ${reason}`,
        "the server cannot connect there with this configuration",
        "correct the URL, the credentials or the tls block before a reload or restart",
      ]);
    if (refusals.length === 0 && login.outcome !== "accepted")
      exam.add("warning", at, [
        `the hub could not be asked about ${name === null ? "this login" : `the device ${name}`}: ${login.reason}`,
        name === null
          ? "the login was not checked"
          : "its consumer and its permissions were not checked",
        "run the doctor again when the device can log in",
      ]);
  }
  return exam.findings;
}

/** The device's name, or null if it has no valid one. */
function checkedName(
  exam: Examination,
  at: readonly (string | number)[],
  options: LeafRemoteOptions,
): string | null {
  const login = configuredLogin(options, nodePlatform());
  const name = deviceName(options, login, exam.loaded.options);
  // Another check reports credentials that cannot be read.
  if (name === null) return null;
  const fault =
    name === "" ? "this remote's login gives the device no name" : deviceNameFault(name);
  if (fault === null) return name;
  exam.add("error", at, [printable(fault), "the server will not start", "add fleet { name: … }"]);
  return null;
}

function deviceInspection(
  exam: Examination,
  at: readonly (string | number)[],
  name: string,
  options: LeafRemoteOptions,
): Inspection {
  const subjects = [statusSubject(name), resultSubject(name, ANY_ID)];
  return {
    isComplete: (link) =>
      hasConsumer(link, name) && subjects.every((subject) => hasInterest(link, subject)),
    inspect(link) {
      judge(exam, at, link, name, options);
      judgeResults(exam, at, link, name, options);
      judgeMirrors(exam, link, options);
    },
  };
}

function judgeMirrors(exam: Examination, { leaf }: Link, remote: LeafRemoteOptions): void {
  const mayUse: MayUse = (action, subject) =>
    (action === "publish" ? leaf?.sendFilter : leaf?.receiveFilter)?.allows(
      utf8ToLatin1(subject),
    ) !== false;
  for (const { what, flags } of unservedMirrors(exam.loaded.options, remote, mayUse))
    exam.add(
      "error",
      ["jetstream"],
      [
        `the device lacks the permissions for ${what}`,
        "it copies nothing from the hub",
        `allow them in the remote's own lists and in the login, as "frond auth account keys edit ACCOUNT device ${flags}" does`,
      ],
    );
}

/** A fleet that sends only plain commands needs no results, so this is an error only with `requests_only`. */
function judgeResults(
  exam: Examination,
  at: readonly (string | number)[],
  link: Link,
  name: string,
  { fleet }: LeafRemoteOptions,
): void {
  const severity = fleet?.requestsOnly === true ? "error" : "warning";
  const [subject, all] = [resultSubject(name, ANY_ID), resultSubject(name, ">")];
  const why = "the device cannot report the results of requests";
  if (link.leaf?.sendFilter?.allows(utf8ToLatin1(subject)) === false)
    exam.add(severity, at, [
      `the device lacks the permission to publish to ${all}`,
      why,
      `allow it in the login's permissions, as "frond auth account edit ACCOUNT --fleet" does, and in the remote's own lists`,
    ]);
  else if (!hasInterest(link, subject))
    exam.add(severity, at, [
      `the hub shows no stream that stores ${all}`,
      `${why}; the stream is also hidden if the permission ends in * in place of >`,
      unlessHidden(link, `run "frond fleet init", which creates ${RESULTS_STREAM}`),
    ]);
}

function judge(
  exam: Examination,
  at: readonly (string | number)[],
  link: Link,
  name: string,
  options: LeafRemoteOptions,
): void {
  const leaf = link.leaf as LeafState;
  const missing = missingPermissions(leaf, name);
  const grant =
    "allow it in the login's permissions, as a key from frond auth account keys add --fleet does";
  for (const action of missing) {
    const why = action.includes("status")
      ? "frond fleet shows no status of the device"
      : "the device gets no commands, or only its first";
    exam.add("error", at, [
      `the device lacks the permission to ${action}`,
      why,
      `${grant}, and in the remote's own lists`,
    ]);
  }
  const { maxPayload } = exam.loaded.options;
  if (leaf.peerMaxPayload > maxPayload && maxPayload > 0) {
    exam.add(
      "warning",
      ["maxPayload"],
      [
        `max_payload is ${maxPayload}, and that of the hub is ${leaf.peerMaxPayload}`,
        "a larger command closes the link again and again, and blocks all later commands",
        "raise max_payload to the hub's",
      ],
    );
  }
  const inbox = `_INBOX.${name}.>`;
  if (leaf.receiveFilter?.allows(utf8ToLatin1(`${inboxPrefix(name)}0`)) === false) {
    const why =
      "it cannot learn how long a command has waited at the hub, or whether its status was stored";
    exam.add("warning", at, [
      `the device lacks the permission to subscribe to ${inbox}`,
      why,
      grant,
    ]);
  }
  const isolation = options.requestIsolation
    ? ", or set request_isolation: false if the hub is behind another leaf node"
    : "";
  if (!hasConsumer(link, name) && !missing.some((action) => action.includes("$JS.ACK"))) {
    exam.add("error", at, [
      `the hub shows no consumer ${name} on the stream ${COMMANDS_STREAM}`,
      "the device gets no commands; a consumer is also hidden while its cluster member is down, or by isolate on a server in between",
      unlessHidden(
        link,
        `run "frond fleet add ${name}" with a login of the device's account${isolation}`,
      ),
    ]);
  }
  if (
    !hasInterest(link, statusSubject(name)) &&
    !missing.some((action) => action.includes("status"))
  ) {
    const problem = `no stream at the hub stores ${statusSubject(name)}`;
    exam.add("error", at, [
      problem,
      "frond fleet shows no status of the device",
      unlessHidden(link, `run "frond fleet init", which creates ${STATUS_STREAM}`),
    ]);
  }
}
