/** Negotiates the S2 compression mode of a leaf link or route. */
import type { CompressionMode } from "../../contract/contract.ts";

export const S2_MODES: readonly string[] = ["s2_uncompressed", "s2_fast", "s2_better", "s2_best"];

const DEFAULT_THRESHOLDS = [10, 50, 100];

/** Whether a configured mode calls for negotiation at all. */
export function needsCompression(mode: string): boolean {
  return mode !== "" && mode !== "off" && mode !== "not supported";
}

/** The level of `s2_auto` for an RTT; thresholds in milliseconds, 0 skips a level. */
export function levelForRtt(rtt: number, given: readonly number[]): CompressionMode {
  const thresholds = given.length > 0 ? given : DEFAULT_THRESHOLDS;
  const levels: readonly CompressionMode[] = ["s2_uncompressed", "s2_fast", "s2_better", "s2_best"];
  let last = 0;
  for (let i = 0; i < thresholds.length; i++) {
    const threshold = thresholds[i] ?? 0;
    if (threshold === 0) continue;
    last = i;
    if (rtt <= threshold) return levels[i] ?? "s2_best";
  }
  return thresholds.length < 3 ? (levels[last] ?? "s2_best") : "s2_best";
}

/** Chooses a mode from ours and the peer's. Returns an Error if the peer's mode is unknown. */
export function selectCompression(
  own: string,
  peer: string,
  rtt: number,
  thresholds: readonly number[],
): CompressionMode | Error {
  if (!needsCompression(own))
    return peer === "" || own === "not supported" ? "not supported" : "off";
  if (peer === "" || peer === "not supported") return "not supported";
  if (peer === "off") return "off";
  // A handshake in a new process takes longer than the default thresholds, so they wait for a PONG.
  const known = thresholds.length > 0 ? rtt : 0;
  const auto = own === "s2_auto" ? levelForRtt(known, thresholds) : (own as CompressionMode);
  if (peer === "accept") return own === "accept" ? "off" : auto;
  if (peer === "s2_auto") return own === "accept" ? "s2_fast" : auto;
  if (!S2_MODES.includes(peer)) return new Error(`unsupported route compression mode "${peer}"`);
  return own === "accept" ? (peer as CompressionMode) : auto;
}
