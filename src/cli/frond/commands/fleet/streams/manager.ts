/** Connects a fleet manager with the command's login. */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { errors } from "@nats-io/transport-node";
import { FleetManager } from "../../../../../office/manager/index.ts";
import { failuresBefore } from "../../../../../platform/clients/connect-errors.ts";
import { serverList, type Target, withLink } from "../../../client/connect.ts";
import { givenMonitor } from "../../../client/monitoring.ts";
import { CliError, isUnreachable } from "../../../errors.ts";
import { shellWord } from "../../../text/shell-words.ts";
import { watchCertificates } from "./certificates.ts";

export function withManager<T>(to: Target, work: (fleet: FleetManager) => Promise<T>): Promise<T> {
  if (givenMonitor(to) !== null)
    throw new CliError(
      "this command needs the hub's client port and a login of the devices' account",
    );
  return withLink(to, (link) => {
    link.logsErrors = false;
    const { jetstream_api_prefix: apiPrefix, jetstream_domain: domain } = link.target.settings;
    const fleet = new FleetManager(link.nc, { apiPrefix, domain, timeout: to.globals.timeoutMs });
    // The login of a generated fleet is in its folder. `init` would not create the stream for its readings.
    const { creds } = link.target.settings;
    if (creds && existsSync(join(dirname(creds), "fleet.json")))
      fleet.api.setupAdvice = `run "frond fleet issue ${shellWord(dirname(creds))} NAME..." with the names of all devices. If you have a backup of the hub, restore that instead`;
    fleet.api.ownsConnection = true;
    watchCertificates(to, fleet.api);
    return work(fleet);
  });
}

/** Whether every server was out of reach or silent. One that has refused the login is not down. */
function hasNoAnswer(cause: unknown): boolean {
  const all = [...failuresBefore(cause).values()];
  const isDown = (one: unknown): boolean => one instanceof Error && isUnreachable(one);
  if (all.length === 0) return isDown(cause);
  return all.every((one) => isDown(one) || one instanceof errors.TimeoutError);
}

/** For `catch`. If no member of a cluster answers, the client's error names none of them. */
export const namingMembers =
  (to: Target) =>
  (error: unknown): never => {
    if (!(error instanceof CliError && hasNoAnswer(error.cause))) throw error;
    const hosts = serverList(to.settings.url).map(({ host }) => host);
    if (hosts.length < 2) throw error;
    const advice = `Start the hub's members at ${hosts.join(", ")}, or check the network to them`;
    throw new CliError(`${error.message}. ${advice}`, error.exitCode, error.cause);
  };
