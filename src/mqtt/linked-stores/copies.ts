/** The subjects of a message's stored and retained copies, as links and spools must treat them. */
import { type Latin1, type Link, withMqttCopies } from "../../core/index.ts";
import { MESSAGES } from "../store/store.ts";

/**
 * The interest by which a server says that it has announced the filters of all its MQTT sessions.
 * Its store would discard any other copy of a QoS 1 or 2 message.
 */
export const filteredSubjectOf = (serverId: string): Latin1 =>
  `$MQTT.filtered.${serverId}` as Latin1;

export const COPY_POLICY = {
  withCopies: withMqttCopies,

  /** Whether a message for which the peer has no interest is of no use to a later subscriber. */
  isUnneeded({ leaf, subs }: Link, subject: Latin1): boolean {
    if (leaf === null || !subject.startsWith(MESSAGES.prefix)) return false;
    return subs?.has(filteredSubjectOf(leaf.remoteId)) === true;
  },
};
