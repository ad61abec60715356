/** An account's definition, as configuration or claims give it. */
import { type AccountLimits, NO_LIMITS, type TraceDestination } from "./account.ts";
import type { ServiceExportSpec } from "./exports.ts";

export type ImportSpec = ServiceImportSpec | StreamImportSpec;

/** An account's definition; subjects are text, which mappings, exports and imports turn into the core's form. */
export interface AccountSpec {
  readonly name: string;
  /** As logs show it. */
  readonly label: string;
  readonly limits: AccountLimits;
  readonly mappings: readonly MappingSpec[];
  /** Of services only: a stream's export permits, and does nothing at run time. */
  readonly exports: readonly ServiceExportSpec[];
  readonly imports: readonly ImportSpec[];
  readonly msgTrace: TraceDestination | null;
}

export interface MappingSpec {
  readonly source: string;
  readonly destinations: readonly MappingDestination[];
}

export interface MappingDestination {
  readonly subject: string;
  /** Percent. */
  readonly weight: number;
  /** Used by servers of this cluster only; "" for the others. */
  readonly cluster: string;
}

export interface ServiceImportSpec {
  readonly kind: "service";
  /** The exporting account, and the subject there. */
  readonly account: string;
  readonly subject: string;
  /** The local subject; may refer to the wildcards of `subject`. */
  readonly to: string;
  readonly share: boolean;
}

export interface StreamImportSpec {
  readonly kind: "stream";
  /** The exporting account, and the subject there. */
  readonly account: string;
  readonly subject: string;
  /** The local subject; may refer to the wildcards of `subject`. */
  readonly to: string;
  /** Traced messages are traced in this account too. */
  readonly allowTrace: boolean;
}

/** The definition of an account that shares nothing and may do anything. */
export function emptySpec(name: string): AccountSpec {
  return {
    name,
    label: name,
    limits: NO_LIMITS,
    mappings: [],
    exports: [],
    imports: [],
    msgTrace: null,
  };
}
