/** Compares two `gateway` blocks for a reload. As in nats-server, only TLS settings may change. */
import type { GatewayOptions, Options } from "../options.ts";
import { snakeCase } from "../tables/rows.ts";
import type { OptionsDiff } from "./leafnodes.ts";

export function diffGateway(before: Options, after: Options): OptionsDiff {
  const [was, is] = [withoutTls(before.gateway), withoutTls(after.gateway)];
  // Name the changed options without their values, because some are passwords.
  const changed = Object.keys({ ...was, ...is }).filter(
    (name) => JSON.stringify(was[name]) !== JSON.stringify(is[name]),
  );
  if (changed.length === 0) return { changes: [], refusals: [] };
  const [old, next] = [before, after].map(({ gateway }) => gateway?.name ?? "");
  const which = old === "" || next === "" ? "" : ` (${changed.map(snakeCase).join(", ")})`;
  const refusal = `config reload not supported for Gateway: old=${old}, new=${next}${which}`;
  return { changes: [], refusals: [refusal] };
}

function withoutTls(block: GatewayOptions | null): Readonly<Record<string, unknown>> {
  if (block === null || block.port === 0) return {};
  const gateways = block.gateways.map(({ name, urls }) => ({ name, urls }));
  return { ...block, tls: null, gateways };
}
