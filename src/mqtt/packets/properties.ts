/** Reads the properties of MQTT 5 packets. */
import { effort, type Latin1 } from "../../core/index.ts";
import { malformed, PacketError, REASON, violation } from "./codes.ts";
import type { PacketReader } from "./reader.ts";

/** The user properties of a packet are converted in one step. */
const MAX_USER_PROPERTIES = 16_384;

export const PROPERTY = {
  payloadFormat: 0x01,
  messageExpiry: 0x02,
  contentType: 0x03,
  responseTopic: 0x08,
  correlation: 0x09,
  subscriptionId: 0x0b,
  sessionExpiry: 0x11,
  assignedClientId: 0x12,
  authMethod: 0x15,
  authData: 0x16,
  requestProblem: 0x17,
  willDelay: 0x18,
  requestResponse: 0x19,
  serverReference: 0x1c,
  reasonString: 0x1f,
  receiveMaximum: 0x21,
  topicAliasMaximum: 0x22,
  topicAlias: 0x23,
  maximumQos: 0x24,
  user: 0x26,
  maximumPacketSize: 0x27,
} as const;

/** The place of a property list. "ack" stands for PUBACK, PUBREC, PUBREL and PUBCOMP. */
type Place = "connect" | "will" | "publish" | "ack" | "subscribe" | "unsubscribe" | "disconnect";
type Form = "flag" | "uint16" | "uint32" | "varint" | "text" | "binary";

const MESSAGE: readonly Place[] = ["publish", "will"];

/** The properties that a client may send, besides user properties. */
const RULES = new Map<number, readonly [Form, readonly Place[]]>([
  [PROPERTY.payloadFormat, ["flag", MESSAGE]],
  [PROPERTY.messageExpiry, ["uint32", MESSAGE]],
  [PROPERTY.contentType, ["text", MESSAGE]],
  [PROPERTY.responseTopic, ["text", MESSAGE]],
  [PROPERTY.correlation, ["binary", MESSAGE]],
  [PROPERTY.subscriptionId, ["varint", ["subscribe"]]],
  [PROPERTY.sessionExpiry, ["uint32", ["connect", "disconnect"]]],
  [PROPERTY.authMethod, ["text", ["connect"]]],
  [PROPERTY.authData, ["binary", ["connect"]]],
  [PROPERTY.requestProblem, ["flag", ["connect"]]],
  [PROPERTY.willDelay, ["uint32", ["will"]]],
  [PROPERTY.requestResponse, ["flag", ["connect"]]],
  [PROPERTY.serverReference, ["text", ["disconnect"]]],
  [PROPERTY.reasonString, ["text", ["ack", "disconnect"]]],
  [PROPERTY.receiveMaximum, ["uint16", ["connect"]]],
  [PROPERTY.topicAliasMaximum, ["uint16", ["connect"]]],
  [PROPERTY.topicAlias, ["uint16", ["publish"]]],
  [PROPERTY.maximumPacketSize, ["uint32", ["connect"]]],
]);

const NEVER_ZERO: ReadonlySet<number> = new Set([
  PROPERTY.subscriptionId,
  PROPERTY.receiveMaximum,
  PROPERTY.maximumPacketSize,
]);

export interface Properties {
  readonly numbers: ReadonlyMap<number, number>;
  readonly texts: ReadonlyMap<number, Latin1>;
  readonly user: readonly (readonly [Latin1, Latin1])[];
}

export const NO_PROPERTIES: Properties = { numbers: new Map(), texts: new Map(), user: [] };

export function readProperties(reader: PacketReader, place: Place): Properties {
  const length = reader.varint();
  if (length === 0) return NO_PROPERTIES;
  const packetEnd = reader.end;
  if (reader.at + length > packetEnd) throw malformed("properties are longer than the packet");
  reader.end = reader.at + length;
  const numbers = new Map<number, number>();
  const texts = new Map<number, Latin1>();
  const user: [Latin1, Latin1][] = [];
  while (reader.hasMore) {
    const id = reader.varint();
    if (id === PROPERTY.user) {
      if (user.length === MAX_USER_PROPERTIES)
        throw new PacketError(REASON.quota, `more than ${MAX_USER_PROPERTIES} user properties`);
      effort.steps++;
      user.push([reader.text("user property"), reader.text("user property")]);
      continue;
    }
    const [form, places] = RULES.get(id) ?? ["flag", []];
    if (!places.includes(place)) throw malformed(`property ${id} is not allowed in ${place}`);
    if (numbers.has(id) || texts.has(id)) throw violation(`property ${id} is given twice`);
    if (form === "text") texts.set(id, reader.text(`property ${id}`));
    else if (form === "binary") texts.set(id, reader.binary());
    else {
      const value = form === "flag" ? reader.byte() : reader[form]();
      if (form === "flag" ? value > 1 : value === 0 && NEVER_ZERO.has(id))
        throw violation(`property ${id} cannot be ${value}`);
      numbers.set(id, value);
    }
  }
  reader.end = packetEnd;
  return { numbers, texts, user };
}
