/** An account's service exports, and the lookup of the export that an import uses. */
import type { Millis } from "../../contract/contract.ts";
import { itemsNear } from "../../subject/pattern-index.ts";
import { isTextSubset } from "../../subject/subject.ts";

export type ResponseType = "singleton" | "stream" | "chunked";

export interface LatencySpec {
  /** Where the metrics are published, in the exporting account. */
  readonly subject: string;
  /** A percentage, or "headers" to follow the request's tracing headers. */
  readonly sampling: number | "headers";
}

export interface ServiceExportSpec {
  readonly subject: string;
  readonly responseType: ResponseType;
  /** How long a response may take, and how long a stream of them may pause. */
  readonly threshold: Millis;
  readonly latency: LatencySpec | null;
  /** A traced request of an importer is traced in this account too. */
  readonly allowTrace: boolean;
}

const DEFAULT_THRESHOLD = 120_000;

/** The export that covers an imported subject: an exact match, or else the first wider one. */
export function coveringExport(
  exports: readonly ServiceExportSpec[],
  subject: string,
): ServiceExportSpec {
  const near = itemsNear(exports, subject);
  const exact = near.findLast((item) => item.subject === subject);
  const found = exact ?? near.find((item) => isTextSubset(subject, item.subject));
  return (
    found ?? {
      subject,
      responseType: "singleton",
      threshold: DEFAULT_THRESHOLD,
      latency: null,
      allowTrace: false,
    }
  );
}
