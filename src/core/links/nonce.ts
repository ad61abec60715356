/** Generates the nonce that a peer signs to prove that it holds its key. */
import type { LinksHost } from "./host.ts";

export function makeNonce(engine: LinksHost): string {
  const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
  let text = "";
  for (const byte of engine.world.randomBytes(15)) text += alphabet.charAt(byte & 63);
  return text;
}
