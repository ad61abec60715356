/** The types of the `filter` option of a leaf node remote, and of message headers in the API. */

/** Message headers. Names are case-sensitive, and a list gives a header several values. */
export type HeadersInput = Readonly<Record<string, string | readonly string[]>>;

export type Headers = ReadonlyMap<string, readonly string[]>;

/** A message that is about to cross a leaf link. */
export interface LinkMessage {
  /** `out` is towards the remote server, and `in` is from it. */
  readonly direction: "out" | "in";
  readonly subject: string;
  /** The reply subject, or "" if there is none. */
  readonly reply: string;
  readonly headers: Headers;
  readonly data: Uint8Array;
}

/** A replacement subject or headers for a message. Omitted members stay unchanged. */
export interface LinkChange {
  readonly subject?: string | undefined;
  readonly headers?: HeadersInput | undefined;
}

/**
 * Called synchronously for each message in both directions, so it must be fast. If it throws, the
 * message is dropped.
 */
export type LinkFilter = (message: LinkMessage) => "keep" | "drop" | LinkChange;
