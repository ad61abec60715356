/**
 * What operations have cost since the parser last looked at the clock: steps that grow with what clients have stored.
 * Most take a handful. A single one may take hundreds of thousands, and then the next look must not wait for others.
 */
export const effort = { steps: 0 };

/** Worth a look at the clock. */
export const MUCH_EFFORT = 2048;
