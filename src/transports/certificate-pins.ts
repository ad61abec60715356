/** Checks a peer's certificate against `pinned_certs`. */
import type { TlsState } from "../core/index.ts";

/** Whether the peer's certificate is among the pinned ones; an empty set admits all. */
export function isPinned(state: TlsState, pinned: ReadonlySet<string>): boolean {
  if (pinned.size === 0) return true;
  const leaf = state.peerCertificates[0];
  return leaf !== undefined && pinned.has(leaf.spkiSha256);
}
