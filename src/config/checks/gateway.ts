/** The startup checks of the `gateway` block. */
import { quote } from "../language/value.ts";
import type { Options } from "../options.ts";

export function gatewayFault(options: Options): string | null {
  const { gateway, cluster, leafnodes } = options;
  if (gateway === null || (gateway.name === null && gateway.port === 0)) return null;
  const hasSystemAccount = options.systemAccount !== null || options.operator.length > 0;
  if (leafnodes.port !== 0 && !hasSystemAccount) {
    return "leaf nodes and gateways (both being defined) require a system account to also be configured";
  }
  if (gateway.name === null) return "gateway has no name";
  if (gateway.port === 0) {
    return `gateway ${quote(gateway.name)} has no port specified (select -1 for random port)`;
  }
  for (const [i, { name, urls }] of gateway.gateways.entries()) {
    if (name === "") return `gateway in the list ${i} has no name`;
    if (urls.length === 0) return `gateway ${quote(name)} has no URL`;
  }
  if ((cluster?.name ?? gateway.name) === gateway.name) return null;
  return "cluster name conflicts between cluster and gateway definitions";
}
