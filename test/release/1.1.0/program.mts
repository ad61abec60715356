/** This program must compile against every later release. `scripts/record-release.mjs` wrote its first lines. */
export type Needed<T> = { [K in keyof T]-?: {} extends Pick<T, K> ? never : K }[keyof T];
export declare function some<T>(): T;

