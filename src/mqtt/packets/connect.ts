/** Reads and checks a CONNECT packet. */
import type { Latin1 } from "../../core/index.ts";
import { responseSubjectOf, subjectOfTopic } from "../messages/topic.ts";
import { malformed, MAX_PACKET_ID, PacketError, REASON, violation } from "./codes.ts";
import { NO_PROPERTIES, type Properties, PROPERTY, readProperties } from "./properties.ts";
import type { PacketReader } from "./reader.ts";

/** The session expiry interval of a session that never expires. */
export const NEVER = 0xffffffff;

const RESERVED = 1;
const CLEAN = 2;
const WILL = 4;
const WILL_RETAIN = 32;
const PASSWORD = 64;
const USER = 128;
/** A Mosquitto bridge sets this bit of the protocol level. */
const BRIDGE = 128;

export interface Will {
  readonly subject: Latin1;
  readonly payload: Latin1;
  readonly qos: number;
  readonly retain: boolean;
  readonly properties: Properties;
}

export interface Connect {
  /** "" asks the server for an identifier. */
  readonly clientId: Latin1;
  readonly cleanStart: boolean;
  /** Both in seconds. */
  readonly keepAlive: number;
  readonly sessionExpiry: number;
  readonly receiveMaximum: number;
  readonly maxPacketSize: number;
  readonly will: Will | null;
  readonly user: Latin1;
  readonly password: Latin1;
}

/** The protocol level: 3 is MQTT 3.1, and 4 is MQTT 3.1.1. */
export type Level = 3 | 4 | 5;

/** Reads the protocol name and level. */
export function readVersion(reader: PacketReader): { level: Level; isBridge: boolean } {
  const name = reader.binary();
  if (name !== "MQTT" && name !== "MQIsdp")
    throw malformed(`expected connect packet with protocol name "MQTT" or "MQIsdp"`);
  const given = reader.byte();
  const level = given & ~BRIDGE;
  if ((level === 3 || level === 4 || level === 5) && (level === 3) === (name === "MQIsdp"))
    return { level, isBridge: given !== level && level !== 5 };
  throw new PacketError(REASON.unsupportedVersion, `unacceptable protocol version of ${given}`);
}

/** Reads what follows the protocol level. */
export function readConnect(reader: PacketReader, level: Level): Connect {
  const isV5 = level === 5;
  const flags = reader.byte();
  // MQTT 3.1 leaves the reserved bit undefined.
  checkFlags(level === 3 ? flags & ~RESERVED : flags, isV5);
  const cleanStart = (flags & CLEAN) !== 0;
  const keepAlive = reader.uint16();
  const { numbers, texts } = isV5 ? readProperties(reader, "connect") : NO_PROPERTIES;
  if (texts.has(PROPERTY.authMethod))
    throw new PacketError(REASON.badAuthMethod, "enhanced authentication is not supported");
  if (texts.has(PROPERTY.authData)) throw violation("authentication data without a method");
  const clientId = reader.text("client ID");
  if (clientId === "" && level === 3)
    throw new PacketError(REASON.badClientId, "MQTT 3.1 requires a client ID");
  if (clientId === "" && !cleanStart && !isV5) {
    const text = "when client ID is empty, clean session flag must be set to 1";
    throw new PacketError(REASON.badClientId, text);
  }
  const will = (flags & WILL) === 0 ? null : readWill(reader, flags, isV5);
  // MQTT 3.1 lets the packet end before the fields that these flags announce.
  const has = (flag: number): boolean => (flags & flag) !== 0 && (level > 3 || reader.hasMore);
  const user = has(USER) ? reader.text("user name") : "";
  const password = has(PASSWORD) ? reader.binary() : "";
  reader.expectEnd();
  return {
    clientId,
    cleanStart,
    keepAlive,
    sessionExpiry: isV5 || cleanStart ? (numbers.get(PROPERTY.sessionExpiry) ?? 0) : NEVER,
    receiveMaximum: numbers.get(PROPERTY.receiveMaximum) ?? MAX_PACKET_ID,
    maxPacketSize: numbers.get(PROPERTY.maximumPacketSize) ?? Infinity,
    will,
    user,
    password,
  };
}

const willQos = (flags: number): number => (flags >> 3) & 3;

function checkFlags(flags: number, isV5: boolean): void {
  if ((flags & RESERVED) !== 0) throw malformed("connect flags reserved bit not set to 0");
  if ((flags & WILL) === 0 && (willQos(flags) !== 0 || (flags & WILL_RETAIN) !== 0))
    throw malformed("if Will flag is set to 0, Will QoS and Will Retain must be 0 too");
  if (willQos(flags) === 3) throw malformed("Will QoS can be 0, 1 or 2, got 3");
  if (!isV5 && (flags & (USER | PASSWORD)) === PASSWORD)
    throw malformed("password flag set but username flag is not");
}

function readWill(reader: PacketReader, flags: number, isV5: boolean): Will {
  const properties = isV5 ? readProperties(reader, "will") : NO_PROPERTIES;
  // Checks the response topic now, while the client can still be told.
  responseSubjectOf(properties);
  const subject = subjectOfTopic(reader.text("Will topic"));
  if (subject === null) throw new PacketError(REASON.badTopic, "invalid Will topic");
  const retain = (flags & WILL_RETAIN) !== 0;
  return { subject, payload: reader.binary(), qos: willQos(flags), retain, properties };
}
