/** The addresses at which users reach a service's hub, for its page and its log. */
import { hostInUrl, type ServiceFolder } from "./folder.ts";

export interface HubAddresses {
  /** Null if the hub has no such listener, or its port is not fixed. */
  readonly client: string | null;
  readonly leaf: string | null;
}

interface Listener {
  readonly host: string;
  readonly port: number;
  readonly advertise: string | null;
}

export function hubAddresses({ hub, publicUrl }: ServiceFolder): HubAddresses {
  const { host, port, clientAdvertise, tls, leafnodes } = hub.options;
  const url = (scheme: string, listener: Listener): string | null => {
    const { advertise } = listener;
    if (advertise !== null && /:\d+$/.test(advertise)) return `${scheme}://${advertise}`;
    if (listener.port <= 0) return null;
    // A wildcard address cannot be dialled, so use the host of the public URL.
    const isEverywhere = ["", "0.0.0.0", "::"].includes(listener.host);
    const own = isEverywhere ? new URL(publicUrl).hostname : hostInUrl(listener.host);
    return `${scheme}://${advertise || own}:${listener.port}`;
  };
  return {
    client: url(tls === null ? "nats" : "tls", { host, port, advertise: clientAdvertise }),
    leaf: url(leafnodes.tls === null ? "nats-leaf" : "tls", leafnodes),
  };
}
