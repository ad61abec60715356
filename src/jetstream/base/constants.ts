/** Fixed values of the JetStream protocol. */

/** The API level of nats-server 2.15. */
export const API_LEVEL = 5;
/** The version of nats-server whose JetStream this is. */
export const SERVER_VERSION = "2.15.4";

export const MAX_NAME_LENGTH = 255;
export const MAX_DESCRIPTION_LENGTH = 4096;
export const MAX_METADATA_SIZE = 128 * 1024;

export const NAMES_PAGE_SIZE = 1024;
export const LIST_PAGE_SIZE = 256;

export const API_PREFIX = "$JS.API.";
export const ADVISORY_PREFIX = "$JS.EVENT.ADVISORY.";

/** Durations in configs are nanoseconds; timers take milliseconds. */
export const NANOS_PER_MILLI = 1e6;
export const NANOS_PER_SECOND = 1e9;

/** Sequences are numbers, which are exact up to 2^53. This leaves room for 2^52 messages. */
export const MAX_FIRST_SEQ = 2 ** 52;

/** The effort of starting or stopping a stream or consumer, with its files and subscriptions. */
export const ASSET_EFFORT = 2048;
