/** Compares the `mqtt` blocks of two configurations. */
import { formatDuration } from "../../core/bytes/time.ts";
import type { MqttOptions, Options } from "../options.ts";
import { MQTT } from "../tables/mqtt.ts";
import { snakeCase } from "../tables/rows.ts";

interface MqttDiff {
  readonly changes: { readonly name: string; readonly log: string[] }[];
  readonly refusals: string[];
}

export function diffMqtt({ mqtt: before }: Options, { mqtt: after }: Options): MqttDiff {
  const refusal = (which: string): MqttDiff => {
    const ports = `old=${before?.port ?? ""}, new=${after?.port ?? ""}`;
    return { changes: [], refusals: [`config reload not supported for MQTT: ${ports}${which}`] };
  };
  if (before === null || after === null)
    return before === after ? { changes: [], refusals: [] } : refusal("");
  const changed = [...MQTT.members].filter(([name]) => shown(before, name) !== shown(after, name));
  // List only the names of the changed options, because some values are passwords.
  const fixed = changed.filter(([name, { reload }]) => reload !== "hot" || name === "tls");
  if (fixed.length > 0) return refusal(` (${fixed.map(([name]) => snakeCase(name)).join(", ")})`);
  const log = changed.map(([name, { kind }]) => {
    const value =
      kind.label === "duration" ? formatDuration(Number(after[name])) : shown(after, name);
    return `Reloaded: MQTT ${snakeCase(name)} = ${value}`;
  });
  const isChanged = log.length > 0 || after.tls !== null;
  return { changes: isChanged ? [{ name: "mqtt", log }] : [], refusals: [] };
}

/** Of the TLS settings, only the mapping of certificates to users cannot change. */
function shown(options: MqttOptions, name: keyof MqttOptions): string {
  return JSON.stringify(name === "tls" ? options.tls?.verifyAndMap === true : options[name]);
}
