/** The page's script. `scripts/compile/service-page.mjs` builds this module from `src/service-page`. */
export declare const SCRIPT: string;
