/** Publishes advisories on `$JS.EVENT.ADVISORY.>`. */
import {
  type JsonObject,
  nuidOf,
  omitEmpty,
  rfc3339,
  utf8ToLatin1,
  writeJson,
} from "../../core/index.ts";
import { ADVISORY_PREFIX } from "./constants.ts";
import type { Bus, Host } from "./host.ts";
import { send } from "./messaging.ts";
import type { JetStreamOptions } from "./options.ts";

export function newNuid(host: Host, length = 22): string {
  return nuidOf(host.randomBytes(length));
}

/**
 * Publishes `{type, id, timestamp, ...members()}` if anyone listens. `subject` is the part after
 * the advisory prefix and `type` the part after `io.nats.jetstream.advisory.v1.`.
 */
export function advise(
  host: Host,
  bus: Bus | null,
  subject: string,
  type: string,
  members: () => JsonObject,
): void {
  const full = utf8ToLatin1(ADVISORY_PREFIX + subject);
  if (bus === null || !bus.hasInterest(full)) return;
  const advisory = {
    type: `io.nats.jetstream.advisory.v1.${type}`,
    id: newNuid(host),
    timestamp: rfc3339(host.date()),
    ...members(),
  };
  send(bus, full, writeJson(advisory));
}

/** Tells the system account that a stream has run into a full disk. */
export function adviseOutOfSpace(stream: {
  readonly name: string;
  readonly host: Host;
  readonly options: JetStreamOptions;
}): void {
  const { host, options } = stream;
  advise(host, host.systemBus, "SERVER.OUT_OF_STORAGE", "server_out_of_space", () => ({
    server: options.serverName,
    server_id: options.serverId,
    stream: stream.name,
    cluster: options.clusterName,
    domain: omitEmpty(options.domain),
  }));
}
