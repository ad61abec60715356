/** Parses the JSON of a peer's CONNECT or INFO. */
import type { JsonStruct } from "../bytes/json-struct.ts";
import { TOO_DEEP } from "../bytes/json-cursor.ts";
import type { Link } from "../model/link/link.ts";
import type { OutputHost } from "../runtime/host.ts";
import { type Fields, parseFields } from "../protocol/connect.ts";

/**
 * Returns the fields, or an error text for the caller to log. Reports `json_levels` if exceeded.
 */
export function readFields(
  engine: OutputHost,
  link: Link,
  json: string,
  type: JsonStruct,
): Fields | string {
  link.login.longestLine = Math.max(link.login.longestLine, json.length);
  const fields = parseFields(json, type, engine.options.bounds.jsonLevels);
  if (fields === TOO_DEEP) engine.limits.report("json_levels", link.account.name);
  return fields;
}
