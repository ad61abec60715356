/** Compares the host of the monitoring port, which `http` and `https` set and which has no row. */
import type { Options } from "../options.ts";
import { refusalOf } from "./block.ts";

export interface HostChange {
  readonly host: string;
  readonly refusal: string;
  /** False for a name or an IPv6 address, which may stand for the address in use. */
  readonly isOtherAddress: boolean;
}

const IPV4 = /^\d+(?:\.\d+){3}$/;

/** Null if the monitoring port is closed, or its host is spelled as before. */
export function monitoringHostChange(before: Options, after: Options): HostChange | null {
  const [old, host] = [before.httpHost ?? before.host, after.httpHost ?? after.host];
  if ((before.httpPort || before.httpsPort) === 0 || old === host) return null;
  const isOtherAddress = IPV4.test(old) && IPV4.test(host);
  return { host, refusal: refusalOf("HTTPHost", old, host), isOtherAddress };
}
