/** The branded type for strings that hold one byte per character. */
declare const ONE_CHARACTER_PER_BYTE: unique symbol;

/**
 * The core's form of a subject, queue name or sid. Convert with `utf8ToLatin1` and `latin1ToUtf8`.
 * The compiler rejects an ordinary string in its place.
 */
export type Latin1 = "" | (string & { readonly [ONE_CHARACTER_PER_BYTE]: true });
