/** The JSON of the dashboard's views that show payloads. Like `views.ts`, it is not a public API. */

/** The members of CONNECT that the page sends; "" if unused. */
export type Login = Readonly<
  Record<"user" | "pass" | "auth_token" | "nkey" | "jwt" | "sig", string>
>;

export interface MessageRow {
  readonly seq: number;
  readonly at: number;
  /** In a bucket, the key. */
  readonly subject: string;
  /** One line for each header. */
  readonly headers: string;
  readonly size: number;
  /** The number of payload bytes that `body` covers. */
  readonly shown: number;
  readonly isBinary: boolean;
  /** Text, or hex digits if the payload is binary. */
  readonly body: string;
}

interface StoredPage {
  readonly rows: readonly MessageRow[];
  readonly messages: number;
  readonly first: number;
  readonly last: number;
  /** The sequence before which the previous page ends, or null at the start. */
  readonly previous: number | null;
  /** The sequence at which the next page starts, or null at the end. */
  readonly next: number | null;
}

/** Identifies a spool within its account. A leaf node's name may be a number. */
export const spoolKey = (remoteId: number | null, peer: string): string =>
  remoteId === null ? `leaf ${peer}` : `${remoteId}`;

/** The answer of each path below `/ui/api/messages/`. */
export interface MessageViews {
  readonly open: { readonly session: string; readonly nonce: string };
  readonly login: Readonly<Record<"user" | "account" | "accountId", string>>;
  readonly logout: null;
  /** `isNew`: the subscription began with this request, so earlier messages are missing. */
  readonly watch: {
    readonly rows: readonly MessageRow[];
    readonly isSampled: boolean;
    readonly isNew: boolean;
  };
  readonly unwatch: null;
  readonly streams: readonly string[];
  readonly stream: StoredPage;
  readonly bucket: StoredPage;
  readonly spools: readonly {
    readonly key: string;
    readonly peer: string;
    readonly messages: number;
  }[];
  /** `hidden` counts the oldest messages that the user may not read. */
  readonly spool: {
    readonly rows: readonly MessageRow[];
    readonly messages: number;
    readonly hidden: number;
  };
}
