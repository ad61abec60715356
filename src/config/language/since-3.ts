/**
 * One `device.conf` serves a fleet's devices of this release and of 2.0.0, also after a rollback. 2.0.0
 * refuses `keep_delivered` like each unknown option, so that line is a comment which later releases read.
 */
export const SINCE_3 = "# frond 3:";

const MARKS = new RegExp(`(?<=^[ \\t]*)${SINCE_3}(?=[ \\t]*keep_delivered\\b)`, "gm");

/** The text keeps its lines and columns. */
export const withNewOptions = (text: string): string =>
  text.includes(SINCE_3) ? text.replaceAll(MARKS, " ".repeat(SINCE_3.length)) : text;
