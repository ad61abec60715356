/** Advises the `frond.` keys of `server_metadata` that a fleet's Frond hub lacks. */
import { FLEET_CONFINE, streamSync } from "../../../../config/frond-settings.ts";
import type { Examination, Severity } from "./finding.ts";
import { fleetHubs } from "./fleet-settings.ts";

interface Key {
  readonly key: string;
  readonly severity: Severity;
  /** What can happen without the key. */
  readonly risk: string;
  readonly advised: string;
  /** The value that keeps the present behaviour. */
  readonly declined: string;
  /** For a key that matters only with a sync interval, or only without one. */
  readonly withInterval?: boolean;
}

const KEYS: readonly Key[] = [
  {
    key: "frond.sync",
    severity: "warning",
    risk: "with its sync_interval, a power cut can lose readings that the hub has acknowledged and the devices have deleted, up to a whole backlog",
    advised: "always",
    declined: "interval",
    withInterval: true,
  },
  {
    key: "frond.sync_delay",
    severity: "note",
    risk: "the hub can sync once for each reading. With a delay, readings share a sync, and consumers get them that much later",
    advised: "250ms",
    declined: "0",
    withInterval: false,
  },
  {
    key: "frond.confine",
    severity: "warning",
    risk: "one device can evict the readings of all others, and make the hub send answers to their subjects",
    advised: FLEET_CONFINE,
    declined: "off",
  },
];

/**
 * A key with any value is a decision, and gets no advice. `frond fleet create` does not run this
 * check: it is repeated for each renewal, and an older fleet gets the keys only with `--update`.
 * @param ofNats the files that nats-server runs, which ignores the keys
 */
export function checkFrondKeys(exams: readonly Examination[], ofNats: readonly string[]): void {
  for (const hub of fleetHubs(exams)) {
    const { jetstream, serverMetadata } = hub.loaded.options;
    if (!jetstream.enabled || ofNats.includes(hub.file)) continue;
    const written = new Set(Object.keys(serverMetadata).map((key) => key.toLowerCase()));
    const hasInterval = streamSync(hub.loaded.options) === "interval";
    const absent = KEYS.filter(
      (one) => !written.has(one.key) && (one.withInterval ?? hasInterval) === hasInterval,
    );
    for (const { key, severity, risk, advised, declined } of absent) {
      hub.add(
        severity,
        [hub.has("serverMetadata") ? "serverMetadata" : "jetstream"],
        [
          `this fleet's hub does not set ${key}`,
          risk,
          `add "${key}": "${advised}" to server_metadata and reload, or write "${declined}" to accept that. For a generated fleet, run "frond fleet create NAME --update" and install the hub's archive`,
        ],
      );
    }
  }
}
