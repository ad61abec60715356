/**
 * Holds the latency metric of an answer that came from another server, until that server reports
 * which client has answered. Without a report, the metric names the link as the responder.
 */
import type { Latin1 } from "../bytes/ascii.ts";
import type { Millis } from "../contract/contract.ts";
import type { Account } from "../model/account/account.ts";
import type { Link } from "../model/link/link.ts";
import { type OpenRequest, openRequestsOf } from "../model/requests/open-requests.ts";
import type { RequesterId } from "../model/requests/requesters.ts";
import { accountHash } from "../subject/account-hash.ts";
import type { SharingHost } from "./host.ts";
import type { Measurement, ResponderReport } from "./latency.ts";

/** The report leaves with the answer, but on the system account's connection, which may lag. */
const REPORT_TIMEOUT: Millis = 2000;
/** The estimated size of an entry without its measurement. */
const ENTRY_BYTES = 600;

interface Held extends OpenRequest {
  readonly measurement: Measurement;
}

/** The subject on which the server with this hash of its name receives reports. */
export const reportSubject = (hash: string): Latin1 => `$SYS.LATENCY.M2.${hash}` as Latin1;

const subjects = new WeakMap<Link, Latin1>();

/** Whether a report can follow an answer on this link. Servers that send reports also subscribe to them. */
export function sendsReports({ accounts, options }: SharingHost, link: Link): boolean {
  const system = accounts.get(options.systemAccount);
  if (system === undefined || !link.kind.isServer) return false;
  // A gateway need not announce its interest.
  if (link.gateway !== null) return true;
  let subject = subjects.get(link);
  if (subject === undefined) subjects.set(link, (subject = reportSubject(accountHash(link.name))));
  return system.sublist.bucket(subject) !== null;
}

export class AwaitedReports {
  readonly #engine: SharingHost;
  readonly #held = new Map<number, Held>();

  constructor(engine: SharingHost) {
    this.#engine = engine;
  }

  /** The entry counts as an open request of the importer. Its eviction publishes the metric early. */
  add(
    request: { readonly key: number; readonly importer: Account; readonly from: RequesterId },
    measurement: Measurement,
    via: Link,
  ): void {
    const engine = this.#engine;
    const { key, importer, from } = request;
    const open = openRequestsOf(importer.caches);
    const evict = (): void => {
      this.#held.delete(key);
      timer.cancel();
      open.release(claim);
      measurement.complete(engine);
    };
    const held = { measurement, evict };
    const timer = engine.scheduler.timers.create("latency report", evict);
    const claim = open.claim(from, held);
    this.#held.set(key, held);
    timer.set(engine.now + REPORT_TIMEOUT + 2 * via.rtt);
    open.grow(claim, ENTRY_BYTES + measurement.weight);
  }

  /** Publishes the metric that waits for this report. Returns false if there is none. */
  complete(key: number, report: ResponderReport): boolean {
    const held = this.#held.get(key);
    if (held === undefined) return false;
    held.measurement.report = report;
    held.evict();
    return true;
  }
}
