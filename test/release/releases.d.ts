import { ROOT } from "../support/root.ts";
export { ROOT };
export declare const RECORDS: string;
export declare const RELEASES: readonly string[];
/** The releases that have a sample of this name. */
export declare function releasesWith(sample: string): string[];
export declare const listFile: (list: string) => string;
/** The names of one kind that any release has had. */
export declare function recorded(list: string): string[];
/** A writable copy of a folder that a release has stored. */
export declare function copyOf(release: string, folder: string): string;
/** The relative paths of all files below a folder, sorted. */
export declare function filesIn(folder: string): string[];
/** Replaces a folder by the one file that `copyOf` unpacks. */
export declare function pack(folder: string): void;
/** The fields that a release recorded. A later build may add more. */
export declare const fieldsOf: (row: object | undefined, like: object) => Record<string, unknown>;
//# sourceMappingURL=releases.d.ts.map
