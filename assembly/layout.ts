/** The module's memory: constant tables, the encoders' hash tables, and then the caller's data. */

/** Eight tables of 256 words. */
export const CRC_TABLES: usize = 1024;
/** One word for each of the 256 tags. */
export const TAG_TABLE: usize = CRC_TABLES + 8 * 1024;
/** Each encoder clears the part that it uses, so a block's encoding depends on that block alone. */
export const HASH_TABLES: usize = 16 * 1024;
export const DATA: usize = HASH_TABLES + 1024 * 1024;
export const SLACK_BYTES: usize = 64;
