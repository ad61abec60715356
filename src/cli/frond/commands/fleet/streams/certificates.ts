/** Reads the certificates of all members that the command's `--server` or context names. */
import type { JetStreamApi } from "../../../../../office/manager/api.ts";
import {
  certificatesOf,
  type HubCertificate,
} from "../../../../../office/manager/health/hub-certificates.ts";
import { connect, serverList, type Target } from "../../../client/connect.ts";

/** An open connection does not show a renewed certificate, so `serve` connects anew at this interval. */
const REUSE_TIME = 60_000;
/** A member that is down must not hold up the list. */
const MAX_CONNECT_TIME = 2000;

async function readMember(to: Target, url: URL): Promise<HubCertificate[]> {
  const timeoutMs = Math.min(to.globals.timeoutMs, MAX_CONNECT_TIME);
  // The client has one transport for the whole process, and the first URL has chosen it.
  const isWebSocket = /^wss?:$/.test(serverList(to.settings.url)[0]?.protocol ?? "");
  // A member without TLS has no certificate, so it gets no login either.
  const secure = url.href.replace(url.protocol, isWebSocket ? "wss:" : "tls:");
  const link = await connect({ ...to, globals: { ...to.globals, timeoutMs } }, secure);
  const certificates = certificatesOf(link.nc);
  await link.close();
  return certificates;
}

export function watchCertificates(to: Target, api: JetStreamApi): void {
  let last = { at: -Infinity, certificates: certificatesOf(api.nc) };
  if (last.certificates.length === 0) return;
  api.readCertificates = async () => {
    if (performance.now() < last.at + REUSE_TIME) return last.certificates;
    const members = serverList(to.settings.url).map((url) => readMember(to, url).catch(() => []));
    const found = (await Promise.all(members)).flat();
    last = { at: performance.now(), certificates: found.length > 0 ? found : last.certificates };
    return last.certificates;
  };
}
