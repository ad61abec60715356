/**
 * HOT PATH. Turns local subjects into those that the hub sees, for a spool's `prefix`. Records are
 * stored with their local subjects, so a backlog follows a new prefix or a new name of the device.
 */
import {
  collide,
  isSubset,
  type Latin1,
  latin1,
  latin1Bytes,
  utf8ToLatin1,
} from "../core/index.ts";
import { ByteWriter } from "../storage/index.ts";
import { hasAt } from "./hub/publish-ack.ts";
import { Patterns, type Subjected, withSubject } from "./patterns.ts";
import { OUTSIDE, SpoolRecord } from "./record.ts";

const [DOLLAR, UNDERSCORE] = [36, 95];
/** MQTT's copies for other brokers have the message's subject after these tokens. */
const [QOS_COPY, RETAINED_COPY] = ["$MQTT.msgs.", "$MQTT.rmsgs."];
const COPIES = [QOS_COPY, RETAINED_COPY].map((one) => latin1Bytes(one));
/** nats-server delivers a retained message on the topic in this header. */
const TOPIC_HEADER = "\nNmqtt-RTopic:";
const UNCHANGED = -1;

export class Prefix {
  /** With its final dot, or "" for no prefix. */
  readonly #text: string;
  readonly #bytes: Uint8Array;
  readonly #own: Patterns | null;
  readonly #copy = new SpoolRecord();
  readonly #buffer = new ByteWriter();

  /** With `own`, it renames only these subjects. */
  constructor(prefix = "", own?: readonly string[]) {
    this.#own = own === undefined ? null : new Patterns(own.map(utf8ToLatin1));
    this.#text = prefix && `${utf8ToLatin1(prefix)}.`;
    this.#bytes = latin1Bytes(this.#text);
  }

  renames(m: Subjected): boolean {
    return this.#offsetIn(m) !== UNCHANGED;
  }

  /** The record itself, or a copy that is valid until the next call. Null if the subject gets too long. */
  apply(record: SpoolRecord): SpoolRecord | null {
    const offset = this.#offsetIn(record);
    if (offset === UNCHANGED) return record;
    const copy = this.#copy;
    if (!copy.renamedFrom(record, offset, this.#bytes, this.#buffer)) return null;
    if (offset !== RETAINED_COPY.length) return copy;
    const { bytes, payloadStart, headerLength } = copy;
    const at = latin1(bytes, payloadStart, payloadStart + headerLength).indexOf(TOPIC_HEADER);
    if (at < 0) return copy;
    return copy.withHeaderText(at + TOPIC_HEADER.length, this.#text.replaceAll(".", "/"));
  }

  /** The hub's subject for a local one. For a pattern, the result covers all its renamed subjects. */
  atHub(subject: Latin1): Latin1 {
    const offset = this.#offsetIn(withSubject(subject));
    if (offset === UNCHANGED) return subject;
    const start = subject.slice(0, offset) + this.#text;
    const all = `${start}>` as Latin1;
    return collide(subject, all) ? all : ((start + subject.slice(offset)) as Latin1);
  }

  /** The patterns of the local subjects that match a pattern of the hub once they have been renamed. */
  sourcesOf(pattern: Latin1): Latin1[] {
    if (this.#text === "") return [];
    return ["", QOS_COPY, RETAINED_COPY].flatMap((start) => {
      const all = `${start}${this.#text}>` as Latin1;
      if (!collide(pattern, all)) return [];
      const rest = isSubset(all, pattern)
        ? [">"]
        : pattern.split(".").slice(all.split(".").length - 1);
      return (start + rest.join(".")) as Latin1;
    });
  }

  /** Where in the subject the prefix belongs. */
  #offsetIn(m: Subjected): number {
    if (this.#bytes.length === 0) return UNCHANGED;
    // A record tells what `subjects` was when it was stored.
    if (m instanceof SpoolRecord ? m.wasServed(OUTSIDE) : this.#own?.match(m) === false)
      return UNCHANGED;
    const { bytes, subjectStart, subjectEnd } = m;
    let at = subjectStart;
    if (bytes[at] === DOLLAR)
      for (const start of COPIES)
        if (hasAt(bytes, subjectStart, subjectEnd, start)) at += start.length;
    if (bytes[at] === DOLLAR || bytes[at] === UNDERSCORE) return UNCHANGED;
    return hasAt(bytes, at, subjectEnd, this.#bytes) ? UNCHANGED : at - subjectStart;
  }
}
