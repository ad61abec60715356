/** Compares the host of the monitoring port, which `http` and `https` set and which has no row. */
import type { Options } from "../options.ts";
import { refusalOf } from "./block.ts";

export interface HostChange {
  readonly host: string;
  readonly refusal: string;
  /** False if only the running server can tell, because a name or an IPv6 address may stand for the address in use. */
  readonly isOtherAddress: boolean;
}

const IPV4 = /^\d+(?:\.\d+){3}$/;
const WILDCARDS = new Set(["", "0.0.0.0", "::"]);

/** Whether the first host stands for all addresses, and the second for one. IPv6 has further spellings of the former. */
const narrows = (all: string, one: string): boolean =>
  WILDCARDS.has(all) && !WILDCARDS.has(one) && !one.includes(":");

/** Null if the monitoring port is closed, or its host is spelled as before. */
export function monitoringHostChange(before: Options, after: Options): HostChange | null {
  const [old, host] = [before.httpHost ?? before.host, after.httpHost ?? after.host];
  if ((before.httpPort || before.httpsPort) === 0 || old === host) return null;
  const isOtherAddress =
    (IPV4.test(old) && IPV4.test(host)) || narrows(old, host) || narrows(host, old);
  return { host, refusal: refusalOf("HTTPHost", old, host), isOtherAddress };
}
