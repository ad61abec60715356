/** The parts of the `Nats-Msg-Id` that a spool gives a message. */
import type { Millis } from "../contract/contract.ts";
import { SPOOL_TOKEN_LENGTH } from "./spool-reply.ts";

const ID_ALPHABET = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

/** An ID that was chosen before the message reached a spool, so that a repeated publish gets it again. */
export interface GivenId {
  readonly token: string;
  readonly seq: number;
  /** The message may have been published before. */
  readonly isRepeat: boolean;
}

/**
 * The random part of a spool's inbox and of its message IDs. A virtual machine that is resumed twice
 * draws the same random numbers, so the time is added to them.
 */
export function newToken(random: () => number, time: Millis = 0): string {
  const { length } = ID_ALPHABET;
  const letter = (_: unknown, i: number): string =>
    ID_ALPHABET.charAt(
      (Math.floor(random() * length) + Math.floor((1000 * time) / length ** i)) % length,
    );
  return Array.from({ length: SPOOL_TOKEN_LENGTH }, letter).join("");
}
