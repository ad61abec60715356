/** Effective S2 modes of a link; `off` and `not supported` are labels without framing. */
type CompressionMode = "not supported" | "off" | "s2_uncompressed" | "s2_fast" | "s2_better" | "s2_best";

/** Every token non-empty, no white space, `>` only as the last token, at most `MAX_TOKENS`. */
declare function isValidSubject(subject: string): boolean;
/** Whether some token is exactly `*` or `>`. */
declare function hasWildcard(subject: string): boolean;
/** A valid subject without wildcards: what may be published to. */
declare function isValidLiteral(subject: string): boolean;

interface TransformFault {
    readonly fault: string;
}

/**
 * `orders.$2.{{wildcard(1)}}` -> `orders.*.*`: the subjects a strict transform's result can have.
 */
declare function destinationPattern(destination: string): string;
/** `a.*.b.*` -> `a.$1.b.$2`. */
declare function numberWildcards(subject: string): string;

/** `crc32c`, or a faster implementation that the platform offers. */
type Crc32c = typeof crc32c;
/**
 * The CRC-32C of `bytes[start, end)`; `seed` is the result for the bytes before. The result is
 * signed.
 */
declare function crc32c(bytes: Uint8Array, start: number, end: number, seed: number): number;
/** Masks a CRC as S2 stores it: rotated, plus a constant. The result is unsigned. */
declare function maskedCrc(crc: number): number;

/** Functions for which a platform may have faster versions. */
interface S2Platform {
    readonly crc32c: Crc32c;
    /** The buffer need not be zeroed. */
    readonly allocate: (length: number) => Uint8Array;
}
declare class S2Encoder {
    #private;
    mode: CompressionMode;
    constructor(mode: CompressionMode, platform?: Partial<S2Platform>);
    /**
     * Encodes `frames` and appends the output buffers to `pieces`. Some buffers may be views of the
     * frames, so the frames must not change until they are sent.
     */
    encode(frames: readonly Uint8Array[], pieces: Uint8Array[]): void;
}

/** Whether `wide` matches every subject that `narrow` matches. */
declare function isSubset(narrow: string, wide: string): boolean;
/** Whether some subject matches both patterns. */
declare function collide(a: string, b: string): boolean;
/** A compiled subject mapping. Subjects have one character per byte: see `utf8ToLatin1`. */
declare class SubjectTransform {
    #private;
    readonly source: string;
    readonly destination: string;
    /** False if `{{random}}` can give one subject several results. */
    readonly isConstant: boolean;
    private constructor();
    /** Maps a subject that matches `source`. */
    apply(subject: string, random?: () => number): string;
    /** The pattern of source subjects that map into `pattern`; null if there is none. */
    reverse(pattern: string): string | null;
}
/** With `strict`, the destination must use every wildcard of the source, as imports require. */
declare function compileTransform(source: string, destination: string, strict: boolean): SubjectTransform | TransformFault;
/** Decodes an S2 stream that arrives in chunks of any size. */
declare class S2Decoder {
    #private;
    /** Returns null, or why the stream is broken. `sink` must copy the bytes that it keeps. */
    read(chunk: Uint8Array, sink: {
        data(chunk: Uint8Array): void;
    }): string | null;
}
/** Quotes a text with one character per byte, as Go's `%q` does. */
declare function goQuote(latin1Text: string): string;
/** The UTF-8 bytes of a text, one character each. */
declare function utf8ToLatin1(text: string): string;
/** The inverse of `utf8ToLatin1`. */
declare function latin1ToUtf8(text: string): string;

export { S2Decoder, S2Encoder, SubjectTransform, collide, compileTransform, crc32c, destinationPattern, goQuote, hasWildcard, isSubset, isValidLiteral, isValidSubject, latin1ToUtf8, maskedCrc, numberWildcards, utf8ToLatin1 };
