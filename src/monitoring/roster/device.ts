/** A device as the library shows it. All other views of the roster are made from this one. */

/** A leaf node that has logged in to this server. Times are milliseconds since the epoch. */
export interface Device {
  /** Its `server_name`, or its login if it has none. */
  readonly name: string;
  readonly account: string;
  /** The name in the account's JWT, or "". */
  readonly accountName: string;
  /** The user name, the JWT's name, the nkey or the mapped certificate identity; "" for none. */
  readonly login: string;
  /** It is connected to this server or to another member of the cluster. */
  readonly online: boolean;
  /** The name of the server where it is connected, or was last seen. */
  readonly server: string;
  /** The address of its latest link to this server. */
  readonly ip: string;
  readonly port: number;
  /** The NATS version that it announced. */
  readonly version: string;
  readonly firstSeen: number;
  /** When it last sent anything. */
  readonly lastSeen: number;
  /** When it came online or went offline. */
  readonly since: number;
  /** Why its last link closed, or "" if none has. */
  readonly closeReason: string;
  /** "revoked" or "expired" if the server has refused its login since its last link. */
  readonly refusal?: string;
  /** The time of the last such attempt. */
  readonly refusedAt?: number;
  readonly reconnects: number;
  /** Messages and payload bytes from and to the device, over all its links to this server. */
  readonly inMsgs: number;
  readonly inBytes: number;
  readonly outMsgs: number;
  readonly outBytes: number;
  /** What waits in this server's spool for the device, or null if it has no spool. */
  readonly spool: DeviceSpool | null;
  /** When the credentials of its latest login expire, or null. */
  readonly jwtExpires: number | null;
  readonly certExpires: number | null;
}

export interface DeviceSpool {
  /** The spool's name in `server.spools` and `frond spool`. */
  readonly peer: string;
  readonly msgs: number;
  readonly bytes: number;
  readonly full: boolean;
  /** The messages that its limits have discarded. Absent if there are none. */
  readonly discarded?: number;
}
