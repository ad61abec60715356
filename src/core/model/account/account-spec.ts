/** The types that define an account, whether it comes from the configuration or a JWT. */
import { type AccountLimits, NO_LIMITS, type TraceDestination } from "./account.ts";
import type { ServiceExportSpec } from "./exports.ts";

export type ImportSpec = ServiceImportSpec | StreamImportSpec;

/**
 * An account's definition. Subjects are ordinary strings here and are converted to Latin-1 later.
 */
export interface AccountSpec {
  readonly name: string;
  /** The name shown in logs. */
  readonly label: string;
  readonly limits: AccountLimits;
  readonly mappings: readonly MappingSpec[];
  /** Service exports only. A stream export grants permission but has no effect at run time. */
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
  /** Restricts the destination to servers of this cluster; "" is the default for all others. */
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

// The types below describe what an operator wrote, in a configuration file or an account JWT.

/** Who may import an export. */
interface ExportAccess {
  /** The accounts that may import without an activation token; null if the export is public. */
  readonly accounts: readonly string[] | null;
  /** Position of the importer's name in the subject, from 1; 0 if not used. */
  readonly accountTokenPosition: number;
}

interface StreamExportDefinition extends ExportAccess {
  readonly kind: "stream";
  readonly subject: string;
}

/** A `threshold` of 0 selects the default. */
export interface ServiceExportDefinition extends ExportAccess, ServiceExportSpec {
  readonly kind: "service";
}

export type ExportDefinition = StreamExportDefinition | ServiceExportDefinition;

/** The local subject is `subject` behind `prefix`, or `to`, or `subject` if both are empty. */
export interface StreamImportDefinition extends StreamImportSpec {
  readonly prefix: string;
}

export type ImportDefinition = StreamImportDefinition | ServiceImportSpec;

/** One source of a mapping block; the order of definitions matters. */
export interface MappingDefinition {
  readonly subject: string;
  readonly destinations: readonly MappingDestination[];
}

/** The definition of an account without imports, exports or limits. */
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
