/**
 * The subjects on which an MQTT broker repeats the contents of other subjects. Deny lists must know
 * them on every server, because these messages also pass servers that have no MQTT port.
 */
import type { Latin1 } from "../bytes/ascii.ts";

const COPY_PREFIX = /^\$(MQTT\.r?msgs|sparkplug\.certificates)\./;
const BROKER_STATE = /^\$MQTT\.(sess|sub|JSA|qos2|out|deliver)\./;
/** A retained Sparkplug certificate is a copy of a copy. */
const MAX_NESTING = 2;
const NONE: readonly Latin1[] = [];

/** The subjects whose messages `subject` carries copies of. Denying one of them denies it too. */
export function originalsOf(subject: Latin1): readonly Latin1[] {
  let originals = NONE;
  for (let rest = subject; rest.startsWith("$") && originals.length < MAX_NESTING;) {
    const prefix = COPY_PREFIX.exec(rest)?.[0];
    if (prefix === undefined) break;
    rest = rest.slice(prefix.length) as Latin1;
    originals = [...originals, rest];
  }
  return originals;
}

/**
 * Whether the subject carries traffic between a broker and its store. That traffic can hold a
 * message of any topic, so a client with a deny list has no access to it.
 */
export function isBrokerState(subject: Latin1): boolean {
  return subject.startsWith("$MQTT.") && BROKER_STATE.test(subject);
}

/** Adds the subjects on which MQTT stores a message at QoS 1 or 2, and a retained message. */
export function withMqttCopies(subjects: readonly string[]): string[] {
  const topics = subjects.filter((subject) => !subject.startsWith("$MQTT."));
  const copies = topics.flatMap((one) => [`$MQTT.msgs.${one}`, `$MQTT.rmsgs.${one}`]);
  return [...new Set([...subjects, ...copies])];
}
