/**
 * Converts between the properties of an MQTT message and NATS headers. User properties are headers
 * of the same name. Everything else is in headers that begin with `Nmqtt-`.
 */
import {
  getHeader,
  type Latin1,
  latin1Bytes,
  type Millis,
  VERSION_LINE,
} from "../../core/index.ts";
import { MAX_STRING } from "../packets/codes.ts";
import { type Properties, PROPERTY } from "../packets/properties.ts";
import { isMqttText } from "../packets/reader.ts";
import { byte, field } from "../packets/writer.ts";
import { subjectOfTopic, topicOfSubject } from "./topic.ts";

/**
 * A name that a header can hold, and that servers do not set or obey. Another server would publish
 * a trace on `Nats-Trace-Dest` without the client's permissions.
 */
const PLAIN_NAME = /^(?!nmqtt-|nats-(trace-|request-info$|last-sequence$))[!-9;-~]+$/i;
/** A value that keeps its bytes in a header. Clients trim blanks at both ends. */
const UNSAFE_VALUE = /[\r\n]|^[ \t]|[ \t]$/;
const INTERNAL_LINE = /^nmqtt-(origin|stamp|proof|rorigin|rsource|from)[ \t]*:|[\r\n]/i;

export const headerBlock = (lines: string): string => `${VERSION_LINE}${lines}\r\n`;

/** The header of a message without properties, by QoS. It is the same as nats-server's. */
export const PLAIN_HEADERS = [0, 1, 2].map((qos) => headerBlock(`Nmqtt-Pub:${qos}\r\n`));

export function messageHeader(qos: number, lines: string): string {
  return lines === "" ? (PLAIN_HEADERS[qos] ?? "") : headerBlock(`Nmqtt-Pub:${qos}\r\n${lines}`);
}

/** Percent-encodes the bytes that a header value cannot hold. */
export function encodeValue(text: string): string {
  const hex = (c: string): string => c.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0");
  return text.replace(/[^ -$&-~]|^ | $/g, (c) => `%${hex(c)}`);
}

function decodeValue(text: string): string {
  return text.replace(/%([0-9a-f]{2})/gi, (_, hex: string) => byte(Number.parseInt(hex, 16)));
}

function encodedPair(name: string, value: string): string {
  return `Nmqtt-Property:${encodeValue(name).replaceAll("=", "%3D")}=${encodeValue(value)}\r\n`;
}

/** The header lines for the properties of a PUBLISH or a will. `now` is the wall-clock time. */
export function propertyLines({ numbers, texts, user }: Properties, now: number): string {
  let lines = "";
  const add = (name: string, value: string | number | undefined): void => {
    if (value !== undefined) lines += `Nmqtt-${name}:${encodeValue(String(value))}\r\n`;
  };
  const expiry = numbers.get(PROPERTY.messageExpiry) ?? 0;
  add("Payload-Format", numbers.get(PROPERTY.payloadFormat));
  // As in Mosquitto, an interval of 0 means that the message does not expire.
  if (expiry > 0) {
    add("Expires", Math.floor(now) + expiry * 1000);
    add("Expires-In", expiry * 1000);
  }
  add("Content-Type", texts.get(PROPERTY.contentType));
  add("Response-Topic", texts.get(PROPERTY.responseTopic));
  add("Correlation-Data", texts.get(PROPERTY.correlation));
  for (const [name, value] of user) {
    const isPlain = PLAIN_NAME.test(name) && !UNSAFE_VALUE.test(value);
    lines += isPlain ? `${name}:${value}\r\n` : encodedPair(name, value);
  }
  return lines;
}

/** Updates `Nmqtt-Expires-In` in the lines of a message that this server has held back. */
export function agedLines(lines: string, now: number): string {
  const { expires, expiresIn } = expiryIn(headerBlock(lines));
  if (expires === 0 || expiresIn === null) return lines;
  const left = Math.max(0, Math.min(expiresIn, expires - Math.floor(now)));
  return lines.replace(/^(Nmqtt-Expires-In:)\d+/m, `$1${left}`);
}

/** Removes the lines that only a broker may write, and those that could hide one in a bare LF. */
export function withoutInternal(lines: string): string {
  const kept = lines.split("\r\n").filter((line) => line !== "" && !INTERNAL_LINE.test(line));
  return kept.map((line) => `${line}\r\n`).join("");
}

/** Encodes the `Nats-` headers of a message, so that MQTT's own streams do not act on them. */
export function storedLines(lines: string): string {
  if (lines === "") return lines;
  return lines.replace(
    /^(nats-[^:\r\n]*):[ \t]*([^\r\n]*)\r\n/gim,
    (_, name: string, value: string) => encodedPair(name, value),
  );
}

/** The lines of a header block, without the first one and the empty last one. */
export const linesOf = (block: string): string => block.slice(block.indexOf("\n") + 1, -2);

/** The value of the first header of this name, or "". */
export function headerValue(block: string, name: string): string {
  return getHeader(block, name)?.trim() ?? "";
}

/**
 * When a message expires. The interval decides, because two servers' clocks need not agree. The
 * date applies to a message without an interval.
 */
export interface Expiry {
  /** The date by the clock of the publisher's server, or 0. */
  expires: number;
  /** The time that was left when the message was sent. A spool subtracts its own delay. */
  expiresIn: Millis | null;
}

const dateOf = (value: string): number => Math.max(0, Number(value) || 0);
const intervalOf = (value: string): Millis | null =>
  /^\d{1,15}$/.test(value) ? Number(value) : null;

export const expiryIn = (block: string): Expiry => ({
  expires: dateOf(headerValue(block, "Nmqtt-Expires")),
  expiresIn: intervalOf(headerValue(block, "Nmqtt-Expires-In")),
});

/** What a header block says about a message. */
export interface MessageFacts extends Expiry {
  /** The QoS of an MQTT publisher. If it is above 0, the message also has a stored copy. */
  qos: number;
  /** What a NATS publisher asks for with `Nmqtt-QoS` and `Nmqtt-Retain`. */
  requestedQos: number;
  retain: boolean;
  /** The publisher's session, if it has a No Local subscription. */
  from: string;
  /** A stream or a service import has published the message again, without a stored copy. */
  isRepublished: boolean;
  hasResponseTopic: boolean;
  /** The response topic as a subject, or "". */
  responseSubject: Latin1;
  /** The encoded MQTT 5 properties, without the expiry. */
  properties: string;
}

export const noFacts = (qos = 0): MessageFacts => ({
  qos,
  requestedQos: 0,
  retain: false,
  expires: 0,
  expiresIn: null,
  from: "",
  isRepublished: false,
  hasResponseTopic: false,
  responseSubject: "",
  properties: "",
});

const qosOf = (value: string): number => (value[0] === "1" ? 1 : value[0] === "2" ? 2 : 0);

const isText = (text: string): boolean =>
  text.length <= MAX_STRING &&
  (!/[^ -~]/.test(text) || isMqttText(latin1Bytes(text), 0, text.length));

function userProperty(name: string, value: string): string {
  return isText(name) && isText(value) ? byte(PROPERTY.user) + field(name) + field(value) : "";
}

/** Reads a header block. In a stored copy, the `Nats-` headers are JetStream's and are skipped. */
export function factsOf(block: string, isStored: boolean): MessageFacts {
  const facts = noFacts();
  // MQTT forbids repeating these properties, so the last header counts.
  const single = new Map<number, string>();
  for (const line of block.split("\r\n").slice(1)) {
    const colon = line.indexOf(":");
    if (colon <= 0) continue;
    const name = line.slice(0, colon);
    const value = line.slice(colon + 1).replace(/^[ \t]+/, "");
    const lower = name.toLowerCase();
    if (lower.startsWith("nmqtt-")) readOwn(facts, single, lower.slice("nmqtt-".length), value);
    else if (!isStored || !lower.startsWith("nats-")) facts.properties += userProperty(name, value);
    if (name === "Nats-Last-Sequence" || name === "Nats-Request-Info") facts.isRepublished = true;
  }
  facts.hasResponseTopic = single.has(PROPERTY.responseTopic);
  for (const [id, value] of single) facts.properties += byte(id) + value;
  return facts;
}

function readOwn(
  facts: MessageFacts,
  single: Map<number, string>,
  name: string,
  raw: string,
): void {
  const value = decodeValue(raw);
  if (name === "pub") facts.qos = qosOf(value);
  else if (name === "qos") facts.requestedQos = qosOf(value);
  else if (name === "retain") facts.retain = value === "1" || value.toLowerCase() === "true";
  else if (name === "expires") facts.expires = dateOf(value);
  else if (name === "expires-in") facts.expiresIn = intervalOf(value);
  else if (name === "from") facts.from = value;
  else if (name === "payload-format")
    single.set(PROPERTY.payloadFormat, byte(value === "1" ? 1 : 0));
  else if (name === "content-type" && isText(value)) single.set(PROPERTY.contentType, field(value));
  else if (name === "correlation-data" && value.length <= MAX_STRING)
    single.set(PROPERTY.correlation, field(value));
  else if (name === "response-topic" && isText(value)) {
    const subject = subjectOfTopic(value);
    if (subject === null) return;
    facts.responseSubject = subject;
    single.set(PROPERTY.responseTopic, field(value));
  } else if (name === "property" && raw.includes("=")) {
    const at = raw.indexOf("=");
    facts.properties += userProperty(decodeValue(raw.slice(0, at)), decodeValue(raw.slice(at + 1)));
  }
}

/** The property that shows the reply subject of a NATS request as a response topic. */
export function replyProperty(reply: string): string {
  const topic = topicOfSubject(reply);
  return topic === null ? "" : byte(PROPERTY.responseTopic) + field(topic);
}
