/**
 * Records a revocation in the device's consumer, where every login of the office can read it. A
 * `nats-server` hub reports no refused logins, and a sleeping device makes no attempt.
 */
import { COMMANDS_STREAM } from "../../../fleet/contract/names.ts";
import { absentIf, clockOf, CODES, type JetStreamApi, type StreamInfo } from "../api.ts";
import type { ConsumerInfo } from "../consumers.ts";
import { skewOf } from "../statuses.ts";

const REVOKED_KEY = "frond.revoked";
/** The hub may admit the device until it gets its archive, so a later contact proves nothing. */
const PENDING = " pending";

/** Resolves with false if the name has no consumer, as a reader's has not. */
export async function noteRevocation(
  api: JetStreamApi,
  stream: StreamInfo,
  name: string,
  isEnforced: boolean,
): Promise<boolean> {
  const info = await api
    .callWithRetries<ConsumerInfo>(`CONSUMER.INFO.${COMMANDS_STREAM}.${name}`)
    .catch(absentIf(CODES.consumerNotFound));
  if (info === null) return false;
  const metadata = {
    ...info.config.metadata,
    [REVOKED_KEY]: new Date(clockOf(stream)()).toISOString() + (isEnforced ? "" : PENDING),
  };
  const body = {
    stream_name: COMMANDS_STREAM,
    action: "update",
    config: { ...info.config, metadata },
  };
  await api.callWithRetries(`CONSUMER.CREATE.${COMMANDS_STREAM}.${name}`, body);
  return true;
}

/** When the device was revoked. Null if the hub has admitted it since, as with a new key or after an undo. */
export function revocationTime(consumer: ConsumerInfo, lastSeen: number): number | null {
  const note = consumer.config.metadata?.[REVOKED_KEY] ?? "";
  const time = Date.parse(note.replace(PENDING, ""));
  return lastSeen <= time + (note.endsWith(PENDING) ? Infinity : skewOf(consumer)) ? time : null;
}

/** The change of a consumer's configuration that removes the record, or null if it has none. */
export function withoutRevocation({ config }: ConsumerInfo): { metadata: object } | null {
  const { [REVOKED_KEY]: note, ...metadata } = config.metadata ?? {};
  return note === undefined ? null : { metadata };
}
