/** The packet types and reason codes of MQTT, and the error that a bad packet causes. */
import type { ClosedState } from "../../core/index.ts";

export const CONNECT = 1;
export const CONNACK = 2;
export const PUBLISH = 3;
export const PUBACK = 4;
export const PUBREC = 5;
export const PUBREL = 6;
export const PUBCOMP = 7;
export const SUBSCRIBE = 8;
export const SUBACK = 9;
export const UNSUBSCRIBE = 10;
export const UNSUBACK = 11;
export const PINGREQ = 12;
export const PINGRESP = 13;
export const DISCONNECT = 14;

/** The flags of a PUBLISH, beside its QoS. */
export const RETAIN = 1;
export const DUP = 8;

export const MAX_PACKET_ID = 0xffff;
export const MAX_STRING = 0xffff;
export const MAX_REMAINING_LENGTH = 0x0fffffff;

/** The reason codes of MQTT 5. */
export const REASON = {
  success: 0,
  noSubscription: 0x11,
  unspecified: 0x80,
  malformed: 0x81,
  protocolError: 0x82,
  implementationError: 0x83,
  unsupportedVersion: 0x84,
  badClientId: 0x85,
  badLogin: 0x86,
  notAuthorized: 0x87,
  unavailable: 0x88,
  shuttingDown: 0x8b,
  badAuthMethod: 0x8c,
  keepAlive: 0x8d,
  takenOver: 0x8e,
  badFilter: 0x8f,
  badTopic: 0x90,
  unknownPacketId: 0x92,
  receiveMaximum: 0x93,
  badAlias: 0x94,
  tooLarge: 0x95,
  quota: 0x97,
  administrative: 0x98,
  unsupportedQos: 0x9b,
  useAnotherServer: 0x9c,
  maxConnectTime: 0xa0,
} as const;

/** The CONNACK codes of MQTT 3.1.1. For any other reason, the connection closes without one. */
export const CONNACK_311: ReadonlyMap<number, number> = new Map([
  [REASON.unsupportedVersion, 1],
  [REASON.badClientId, 2],
  [REASON.badLogin, 5],
  [REASON.unsupportedQos, 0x10],
]);

/** The reason code for a connection that the engine closes. Other states send none. */
export const REASON_OF_STATE: Readonly<Partial<Record<ClosedState, number>>> = {
  "Authentication Failure": REASON.badLogin,
  "Proxy Not Trusted": REASON.badLogin,
  "Proxy Required": REASON.badLogin,
  "Authentication Expired": REASON.maxConnectTime,
  "Credentials Revoked": REASON.notAuthorized,
  "Missing Account": REASON.notAuthorized,
  "Maximum Connections Exceeded": REASON.quota,
  "Maximum Account Connections Exceeded": REASON.quota,
  "Maximum Subscriptions Exceeded": REASON.quota,
  "Stale Connection": REASON.keepAlive,
  "Duplicate Client ID": REASON.takenOver,
  "Server Shutdown": REASON.shuttingDown,
  Kicked: REASON.administrative,
};

/** A packet that ends the connection. The input loop catches it and sends `reason`. */
export class PacketError extends Error {
  readonly reason: number;

  constructor(reason: number, text: string) {
    super(text);
    this.reason = reason;
  }
}

export const malformed = (text: string): PacketError => new PacketError(REASON.malformed, text);
export const violation = (text: string): PacketError => new PacketError(REASON.protocolError, text);
