/** The subjects of a message's stored and retained copies, as links and spools must treat them. */
import type { Latin1, Link } from "../../core/index.ts";
import { MESSAGES, RETAINED } from "../store/store.ts";

/**
 * The interest by which a server says that it has announced the filters of all its MQTT sessions.
 * Its store would discard any other copy of a QoS 1 or 2 message.
 */
export const filteredSubjectOf = (serverId: string): Latin1 =>
  `$MQTT.filtered.${serverId}` as Latin1;

export const COPY_POLICY = {
  /** Adds the subjects on which MQTT stores a message at QoS 1 or 2, and a retained message. */
  withCopies(subjects: readonly string[]): string[] {
    const topics = subjects.filter((subject) => !subject.startsWith("$MQTT."));
    const copies = topics.flatMap((one) => [MESSAGES.prefix + one, RETAINED.prefix + one]);
    return [...new Set([...subjects, ...copies])];
  },

  /** Whether a message for which the peer has no interest is of no use to a later subscriber. */
  isUnneeded({ leaf, subs }: Link, subject: Latin1): boolean {
    if (leaf === null || !subject.startsWith(MESSAGES.prefix)) return false;
    return subs?.has(filteredSubjectOf(leaf.remoteId)) === true;
  },
};
