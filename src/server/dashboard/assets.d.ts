/** The page's files. `scripts/compile/dashboard.mjs` builds this module from `src/dashboard`. */

/** The contents by file name. */
export declare const ASSETS: Readonly<Record<string, string>>;
