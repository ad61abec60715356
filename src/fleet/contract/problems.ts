/** The problems that a fleet's list shows, each with its remedy. */
import type { DeviceProblemCode } from "./status.ts";

/** What the manager concludes about a device. `other` is a reported problem without a known code. */
type FoundProblemCode =
  | "discards"
  | "spool_near_limit"
  | "credentials_expiring"
  | "credentials_expired"
  | "away_too_long"
  | "store_changed"
  | "consumer_settings"
  | "unreadable_status"
  | "other";

type HubProblemCode =
  | "stream_full"
  | "account_full"
  | "stray_commands"
  | "stale_max_age"
  | "ttl_refused"
  | "super_cluster";

export type ProblemCode = DeviceProblemCode | FoundProblemCode | HubProblemCode;

export interface Problem {
  readonly code: ProblemCode;
  /** Names a problem that is newer than the members of `ProblemCode`. Its `code` is `other`. */
  readonly subcode?: string;
  readonly scope: "device" | "hub";
  /** A sentence that can contain the device's own text: escape it. */
  readonly text: string;
  readonly remedy: string;
}

const DOCTOR = 'Run "frond doctor" on the device, and read its log';
const DISK = "Check the device's disk, and the access to its store_dir";
const SPOOL = "Check that a stream at the hub takes its readings, or raise the spool's limits";
const RENEW = "Give the device new credentials";
const PRUNE = 'Run "frond fleet prune", forget devices that will not return, or raise the limit';

const DEVICE_REMEDIES: Readonly<Record<DeviceProblemCode | FoundProblemCode, string>> = {
  missing_permission: "Grant its login the subjects in docs/fleet-reference.md#permissions",
  oversized_command: "Raise the device's max_payload to that of the hub",
  not_added: 'Run "frond fleet add NAME", or revoke its login and run "frond fleet forget NAME"',
  store_failed: DISK,
  queue_full: "Start the programs that handle its commands, or raise fleet { max_bytes }",
  excluded_subject: "Allow the subject in the device's fleet { subjects } and import lists",
  failing_command: "Correct the program that handles this command",
  unanswerable_request: "Let the client subscribe at QoS 1, or use MQTT 5",
  duplicate_device: "Keep fleet on one server of the site, and give each device its own login",
  results_denied:
    'Let it publish to fleet.result.NAME.>, as "frond auth account edit ACCOUNT --fleet" does',
  results_not_stored: 'Run "frond fleet init", and check that FLEET_RESULTS has room',
  spool_failed: DISK,
  spool_full: SPOOL,
  readings_denied: "Publish below telemetry.NAME, or grant its login the subject",
  readings_waiting:
    "Check that its login may publish the subject, and that a stream at the hub takes it",
  discards: "Raise the limit that the cause names, or keep its link and programs running",
  spool_near_limit: SPOOL,
  credentials_expiring: RENEW,
  credentials_expired: RENEW,
  away_too_long: 'Send them again, and consider "frond fleet init --max-age"',
  store_changed: "Check that only one device uses this login, and send again what is missing",
  consumer_settings: 'Run "frond fleet add NAME"',
  unreadable_status: "Find out what else publishes to fleet.status.NAME",
  other: DOCTOR,
};

const HUB_REMEDIES: Readonly<Record<HubProblemCode, string>> = {
  stream_full: PRUNE,
  account_full: PRUNE,
  stray_commands:
    'Add the device, or delete its commands with "frond fleet forget NAME". To reach all devices, use "frond fleet request \'*\'"',
  stale_max_age: 'Run "frond fleet init" to tell the devices',
  ttl_refused: 'Run "frond fleet init"',
  super_cluster:
    "Let no client of this account subscribe to a wildcard that covers fleet.deliver.*",
};

/** Programs may switch over `ProblemCode` exhaustively, so each problem since 0.5.0 is a `subcode`. */
const LATER_DEVICE_REMEDIES = {
  wrong_clock: "Let the device reach an NTP server, or check the hub's clock",
};

const LATER_HUB_REMEDIES = {
  consumer_limit: "Remove the account's limit on consumers, or upgrade the hub, before it restarts",
  duplicate_window:
    'Shorten it with "nats stream edit STREAM --dupe-window 2m", and let readers drop repeats (see docs/spool-reference.md#repeats)',
  hub_certificate_expiring: "Issue a new certificate, and reload each member of the hub",
  hub_authority_expiring:
    "Give the devices a new authority while they can still connect (see docs/fleet-recipes.md)",
};

const REMEDIES = {
  ...DEVICE_REMEDIES,
  ...LATER_DEVICE_REMEDIES,
  ...HUB_REMEDIES,
  ...LATER_HUB_REMEDIES,
};
type AnyCode = keyof typeof REMEDIES;

/** A later release may report codes that this one does not know. */
export const reportedCode = (code = ""): AnyCode =>
  Object.hasOwn(DEVICE_REMEDIES, code) || Object.hasOwn(LATER_DEVICE_REMEDIES, code)
    ? (code as AnyCode)
    : "other";

const isProblemCode = (code: AnyCode): code is ProblemCode =>
  code in DEVICE_REMEDIES || code in HUB_REMEDIES;

/** A remedy never contains a device's name, which may be unsafe to paste into a shell. */
export const problemOf = (code: AnyCode, text: string): Problem => ({
  ...(isProblemCode(code) ? { code } : { code: "other", subcode: code }),
  scope: code in HUB_REMEDIES || code in LATER_HUB_REMEDIES ? "hub" : "device",
  text,
  remedy: REMEDIES[code],
});
