/** Whether an export, an import or an activation is about a stream or a service. */
import { ClaimsError } from "./jwt.ts";

export type SharingKind = "stream" | "service";

/** Parses the kind in a claim, which may be "". Throws `ClaimsError` for an unknown kind. */
export function sharingKind(text: string): SharingKind | "" {
  if (text === "" || text === "stream" || text === "service") return text;
  throw new ClaimsError(`unknown export type "${text}"`);
}
