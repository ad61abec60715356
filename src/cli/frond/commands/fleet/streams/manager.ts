/** Connects a fleet manager with the command's login, and prints its warnings. */
import { FleetManager } from "../../../../../fleet/manager/index.ts";
import { type Target, withLink } from "../../../client/connect.ts";
import { givenMonitor } from "../../../client/monitoring.ts";
import { CliError } from "../../../errors.ts";
import { printable } from "../../../../../core/index.ts";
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
    watchCertificates(to, fleet.api);
    return work(fleet);
  });
}

export function warn(text: string): void {
  process.stderr.write(`frond: warning: ${printable(text)}\n`);
}
